// Builds the OpenAPI document from the table of routes: https://spec.openapis.org/oas/v3.1.0
import { STATUS_CODES } from "node:http";
import type { RouteRow } from "../../src/http/route-table.ts";
import { routes } from "../whole-api.ts";
import { CONSUL_VERSION, VERSION } from "../../src/version.ts";
import { isServed, routeFor } from "../reference/served-routes.ts";
import { IDEMPOTENCY_KEY, parametersOf } from "./parameters.ts";
import { type Described, describedOperations } from "./reply-schemas.ts";
import { requestBodyOf } from "./requests.ts";
import { BOOLEAN, Components, INTEGER, mapValues, pascalCase, STRING, UINT64 } from "./schema.ts";

const DESCRIPTION = `The HTTP API of Consul ${CONSUL_VERSION}, with Proconsul's additions. In request bodies, field names \
ignore case, and an absent or null field usually means its zero value. A body that matches its schema can still be \
refused, for example if it lacks a name.`;

const TEXT = { "text/plain": { schema: STRING } };
const ERRORS = {
  "4XX": [
    "Refused",
    "The request is invalid, forbidden or over a limit, or its record does not exist. The body says why.",
  ],
  "5XX": ["Failed", "The request failed, and the body says why. As in Consul, many invalid requests also get 500."],
} as const;

const READ_HEADERS = {
  "X-Consul-Index": { description: "Pass it as `index` to wait for a change.", schema: UINT64 },
  "X-Consul-KnownLeader": { description: "Whether the server knows a leader.", schema: BOOLEAN },
  "X-Consul-LastContact": { description: "Milliseconds since the server heard from the leader.", schema: INTEGER },
};

/** The text of openapi.json. @throws Error that names a route or parameter without a description. */
export async function openApiText(): Promise<string> {
  const components = new Components();
  const paths: Record<string, Record<string, object>> = {};
  const lacking = new Set(routes.filter(isServed));
  for (const described of describedOperations(components)) {
    const { method, path } = described;
    const route = routeFor(method, path);
    if (route === undefined)
      throw new Error(`Remove ${method} ${path} from scripts/openapi/replies.ts: it has no route`);
    lacking.delete(route);
    (paths[path] ??= {})[method.toLowerCase()] = await operationOf(route, described, components);
  }
  const names = Array.from(lacking, ({ method, path, tail }) => `"${method} ${path.replace("*", `{${tail}}`)}"`);
  if (names.length > 0) throw new Error(`Add ${names.join(", ")} to scripts/openapi/replies.ts`);
  const securitySchemes = {
    token: { type: "apiKey", in: "header", name: "X-Consul-Token" },
    bearer: { type: "http", scheme: "bearer" },
  };
  const document = {
    openapi: "3.1.0",
    info: {
      title: "Proconsul",
      version: VERSION,
      description: DESCRIPTION,
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "/" }],
    security: [{}, { token: [] }, { bearer: [] }],
    paths,
    components: { ...components.sections, securitySchemes },
  };
  return `${layout(document, "")}\n`;
}

async function operationOf(
  route: RouteRow,
  { method, path, summary, outcomes }: Described,
  components: Components,
): Promise<object> {
  const relative = path.replace(/^\/(?:v1\/)?/, "");
  const responses: Record<string, { description?: string; content?: object; headers?: object }> = mapValues(
    ERRORS,
    ([name, description]) => components.add("responses", name, { description, content: TEXT }),
  );
  for (const { status, media, schema } of outcomes) {
    const response = (responses[status] ??= { description: STATUS_CODES[status] });
    // An ordinary error may have the same status.
    if (media !== null) response.content = { ...response.content, [media]: { schema }, ...(status >= 400 && TEXT) };
    if (route.params.includes("index") && route.params.includes("wait"))
      response.headers = mapValues(READ_HEADERS, (header, name) => components.add("headers", name, header));
  }
  return {
    operationId: method.toLowerCase() + pascalCase(relative.replaceAll("{", "by-")),
    tags: [relative.split(/[/.]/)[0]],
    summary: summary || route.summary,
    parameters: [
      ...parametersOf(path, route.params, components),
      ...(route.takesIdempotencyKey ? [components.add("parameters", "Idempotency-Key", IDEMPOTENCY_KEY)] : []),
    ],
    requestBody: await requestBodyOf(route, components),
    responses,
  };
}

/** Puts each operation and component on one line, which keeps the file small and its diffs local. */
function layout(value: unknown, indent: string): string {
  if (indent.length === 6 || typeof value !== "object" || Array.isArray(value)) return JSON.stringify(value);
  const inner = `${indent}  `;
  const lines = Object.entries(value!).map(([key, each]) => `${inner}${JSON.stringify(key)}: ${layout(each, inner)}`);
  return `{\n${lines.join(",\n")}\n${indent}}`;
}
