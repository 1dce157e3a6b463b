// Validation by any library that implements Standard Schema, such as Zod, Valibot or ArkType:
// https://standardschema.dev

/** What `json` needs of a Standard Schema. */
export interface StandardSchema<T> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Outcome<T> | Promise<Outcome<T>>;
  };
}

type Outcome<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Returns the schema's output. @throws Error with a line for each issue, or TypeError if the schema is asynchronous */
export function validated<T>(schema: StandardSchema<T>, value: unknown): T {
  const outcome = schema["~standard"].validate(value);
  if ("then" in outcome) {
    // Nobody else would handle its rejection.
    outcome.then(undefined, () => {});
    throw new TypeError("json() needs a synchronous schema: remove its async checks");
  }
  if (!outcome.issues) return outcome.value;
  // ArkType's lists are subclasses of Array, whose `map` need not give a plain one.
  const lines = [...outcome.issues].map(({ message, path = [] }) => {
    const place = [...path].map((part) => String(typeof part === "object" ? part.key : part)).join(".");
    return place ? `${place}: ${message}` : message;
  });
  throw new Error(lines.join("\n"), { cause: outcome.issues });
}
