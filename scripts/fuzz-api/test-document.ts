// Adapts the served OpenAPI document for a run: stricter about replies, and with values that name existing records.
import type { Schema } from "../openapi/schema.ts";
import { type Fixtures, samplesOf } from "../reference/sample-requests.ts";
import { routeFor } from "../reference/served-routes.ts";

interface Parameter {
  name: string;
  in: string;
  schema: Schema;
  required?: boolean;
  example?: unknown;
  $ref?: string;
}

interface Operation {
  parameters: Parameter[];
  requestBody?: { content: Record<string, { examples?: object }> };
}

interface Document {
  paths: Record<string, Record<string, Operation>>;
  components: { parameters: Record<string, Parameter> };
}

/** Streams never end, `leave` stops the agent, and profiles take as long as the request says. */
const LEFT_OUT = /^\/v1\/(?:watch\/|agent\/(?:leave|monitor|metrics\/stream)$)|^\/debug\//;

/** Returns the document to test against. */
export function testDocument(text: string, fixtures: Fixtures): Document {
  // A reply with a field that the document lacks is a failure.
  const document = JSON.parse(text, (_key, value) =>
    value?.properties === undefined ? value : { additionalProperties: false, ...value },
  ) as Document;
  const shared = document.components.parameters;
  // The watches are tested through /v1/watch?once, which ends.
  const watches = Object.keys(document.paths).filter((path) => path.startsWith("/v1/watch/"));
  shared.of!.example = watches.map((path) =>
    path.slice("/v1/watch/".length).replace("{state}", "any").replace(/\{.*/, "web"),
  );
  for (const [path, operations] of Object.entries(document.paths)) {
    if (LEFT_OUT.test(path)) delete document.paths[path];
    else
      for (const [method, operation] of Object.entries(operations)) {
        operation.parameters = operation.parameters.map((each) => ({
          ...(shared[each.$ref?.split("/").at(-1) ?? ""] ?? each),
        }));
        addSamples(method.toUpperCase(), path, operation, fixtures);
      }
  }
  return document;
}

function addSamples(method: string, path: string, { parameters, requestBody }: Operation, fixtures: Fixtures): void {
  const samples = samplesOf(routeFor(method, path)!, fixtures);
  const { pathname, searchParams } = new URL(samples[0]!.target, "http://agent");
  searchParams.set("dc", "dc1");
  for (const parameter of parameters) {
    const { name, schema } = parameter;
    const known =
      parameter.in === "path" ? pathname.split("/")[path.split("/").indexOf(`{${name}}`)] : searchParams.get(name);
    if (known && schema.type === "string" && schema.enum === undefined)
      Object.assign(parameter, { example: known, schema: { anyOf: [{ enum: [known] }, schema] } });
    else if (known && (schema.enum as unknown[] | undefined)?.includes(known)) parameter.example = known;
  }
  const json = requestBody?.content["application/json"];
  if (json !== undefined)
    json.examples = Object.fromEntries(samples.map(({ body }, at) => [`sample${at}`, { value: body }]));
}
