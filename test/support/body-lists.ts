// The operations of the OpenAPI document, and every list and map in their request bodies.
import { readFileSync } from "node:fs";

// oxlint-disable-next-line typescript/no-explicit-any -- the document is read as it is
type Schema = any;
const document: Schema = JSON.parse(readFileSync(new URL("../../src/http/openapi.json", import.meta.url), "utf8"));

interface Place {
  /** The path of the list in the body. */
  readonly field: string;
  readonly kind: "list" | "map";
  /** The fields that select this form of the body, such as a config entry's kind. */
  readonly fixed: Record<string, string>;
  /** The text of a body that has this JSON in the list's place. */
  body(json: string): string;
}

function* listsIn(schema: Schema, field: string, body: Place["body"], fixed: Place["fixed"] = {}): Generator<Place> {
  const kind = field === "" ? schema.properties?.Kind : undefined;
  if (kind?.const !== undefined || kind?.enum?.length === 1) fixed = { Kind: kind.const ?? kind.enum[0] };
  if (schema.$ref !== undefined)
    yield* listsIn(document.components.schemas[schema.$ref.split("/").at(-1)], field, body, fixed);
  for (const choice of schema.oneOf ?? schema.anyOf ?? []) yield* listsIn(choice, field, body, fixed);
  if (schema.items !== undefined) {
    yield { field, kind: "list", body, fixed };
    yield* listsIn(schema.items, `${field}[]`, (json) => body(`[${json}]`), fixed);
  }
  const isMap = typeof schema.additionalProperties === "object";
  if (isMap) yield { field, kind: "map", body, fixed };
  for (const [name, part] of Object.entries(isMap ? { key: schema.additionalProperties } : (schema.properties ?? {})))
    yield* listsIn(part, `${field}.${name}`, (json) => body(`{"${name}":${json}}`), fixed);
}

interface Operation {
  readonly method: string;
  /** With an ID for each parameter in it. */
  readonly path: string;
  readonly schema: Schema;
}

export const operations: readonly Operation[] = Object.entries<Schema>(document.paths).flatMap(([path, methods]) =>
  Object.entries<Schema>(methods).map(([method, { requestBody }]) => ({
    method: method.toUpperCase(),
    path: path.replaceAll(/\{\w+\}/g, "00000000-0000-4000-8000-000000000000"),
    schema: requestBody?.content["application/json"]?.schema ?? {},
  })),
);

export const bodyLists: readonly (Operation & Place)[] = operations.flatMap((operation) =>
  Array.from(
    listsIn(operation.schema, "", (json) => json),
    (place) => ({ ...operation, ...place }),
  ),
);
