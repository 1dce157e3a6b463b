// Building blocks for JSON Schema 2020-12, which OpenAPI 3.1 uses.

/** A JSON Schema. */
export type Schema = Record<string, unknown>;

export const STRING: Schema = { type: "string" };
export const BOOLEAN: Schema = { type: "boolean" };
export const NUMBER: Schema = { type: "number" };
export const INTEGER: Schema = { type: "integer", format: "int64" };
export const UINT64: Schema = { type: "integer", format: "uint64", minimum: 0 };
export const BASE64: Schema = { type: "string", contentEncoding: "base64", format: "byte" };
export const BINARY: Schema = { type: "string", format: "binary" };
export const DURATION_TEXT: Schema = { type: "string", pattern: "^([0-9]+(\\.[0-9]+)?(ns|us|µs|ms|s|m|h))*$" };

export const listOf = (items: Schema): Schema => ({ type: "array", items });
export const mapOf = (values: Schema): Schema => ({ type: "object", additionalProperties: values });
export const wordsOf = (...words: string[]): Schema => ({ type: "string", enum: words });
export const anyOf = (schemas: Schema[]): Schema => (schemas.length === 1 ? schemas[0]! : { anyOf: schemas });

/** Also allows null. */
export const orNull = (schema: Schema): Schema =>
  typeof schema.type === "string" && schema.enum === undefined
    ? { ...schema, type: [schema.type, "null"] }
    : { anyOf: [schema, { type: "null" }] };

/** Converts "service-defaults" or "/kv/{key}" to "ServiceDefaults" or "KvKey". */
export const pascalCase = (text: string): string =>
  text.replaceAll(/(?:^\W*|\W+)(\w?)/g, (_all, letter: string) => letter.toUpperCase());

/** Like `Array.map`, for the values of an object. */
export const mapValues = <T, U>(
  object: Readonly<Record<string, T>>,
  change: (value: T, key: string) => U,
): Record<string, U> => Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value, key)]));

/** The named parts of a document. */
export class Components {
  readonly sections: Record<string, Record<string, object>> = {};

  /** Stores a part and returns a reference to it. @throws Error if a different part has the same name. */
  add(section: "schemas" | "parameters" | "responses" | "headers", name: string, part: object): Schema {
    const known = ((this.sections[section] ??= {})[name] ??= part);
    if (JSON.stringify(known) !== JSON.stringify(part)) throw new Error(`Two different ${section} are named ${name}`);
    return { $ref: `#/components/${section}/${name}` };
  }
}
