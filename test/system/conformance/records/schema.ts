// The fields of each request body, read from the OpenAPI document. That document is generated from the decoders, so a
// new kind or field appears here by itself.
import { readFileSync } from "node:fs";

/** The part of JSON Schema that request bodies use. */
export interface Schema {
  $ref?: string;
  type?: string;
  enum?: string[];
  description?: string;
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema | boolean;
}

interface OpenApi {
  paths: Record<string, Record<string, { requestBody: { content: Record<string, { schema: Schema }> } }>>;
  components: { schemas: Record<string, Schema> };
}

const { paths, components } = JSON.parse(
  readFileSync(new URL("../../../../src/http/openapi.json", import.meta.url), "utf8"),
) as OpenApi;

/** Follows a reference. A duration gets the type "duration". */
export function resolved(schema: Schema): Schema {
  const name = schema.$ref?.split("/").at(-1);
  // A type that may be null is a list of two.
  if (name === undefined) return Array.isArray(schema.type) ? { ...schema, type: schema.type[0] as string } : schema;
  return name === "Duration" ? { type: "duration" } : resolved(components.schemas[name]!);
}

/** The schema of a route's request body. */
export const bodyOf = (method: string, path: string): Schema =>
  resolved(paths[path]![method]!.requestBody.content["application/json"]!.schema);

/** The schema of one kind of config entry. */
export const entrySchema = (kind: string): Schema =>
  Object.values(components.schemas).find(({ properties }) => properties?.["Kind"]?.enum?.join() === kind)!;

/** The step into an item of a list. */
export const ITEM = "[]";
/** The step into a value of a map. */
export const VALUE = "{}";

/** A place in a record. */
export interface Place {
  steps: string[];
  schema: Schema;
}

/** Every place below `schema`, with each container before its parts. */
export function placesOf(parent: Schema, above: string[] = []): Place[] {
  const { properties = {}, items, additionalProperties } = parent;
  const parts = Object.entries(properties);
  if (items !== undefined) parts.push([ITEM, items]);
  if (typeof additionalProperties === "object") parts.push([VALUE, additionalProperties]);
  return parts.flatMap(([step, part]) => {
    if (part.description === "Has no effect." || (step === "Kind" && above.length === 0)) return [];
    const place = { steps: [...above, step], schema: resolved(part) };
    return [place, ...placesOf(place.schema, place.steps)];
  });
}
