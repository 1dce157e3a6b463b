// The schemas of request bodies. Each handler is run until it reads its body, which shows the decoder that it uses.
import { authorize } from "../../src/agent/actions/action.ts";
import { snapshotMayRestore } from "../../src/agent/actions/snapshots.ts";
import type { Agent } from "../../src/agent/agent.ts";
import { checkFields } from "../../src/config/definitions/check-definition.ts";
import { proxy } from "../../src/config/definitions/proxy-definition.ts";
import { serviceRequestFields } from "../../src/config/definitions/service-definition.ts";
import { methodBody, ruleBody } from "../../src/features/login/routes.ts";
import { meshSettings } from "../../src/features/mesh/actions/settings.ts";
import type { EntryField } from "../../src/features/mesh/config-entry/field-types.ts";
import { configEntryFields } from "../../src/features/mesh/config-entry/kind-fields.ts";
import { overrideFields } from "../../src/features/mesh/routes/chains-and-exports.ts";
import { policyBody, roleBody, tokenBody } from "../../src/http/routes/acl-body.ts";
import { checkBody, serviceBody } from "../../src/http/routes/catalog-body.ts";
import { HttpCaller } from "../../src/http/body-budget.ts";
import { Context } from "../../src/http/handler-context.ts";
import { QueryString } from "../../src/http/query-string.ts";
import type { RouteRow } from "../../src/http/route-table.ts";
import type { AnyRequest } from "../../src/rpc/request.ts";
import * as decode from "../../src/util/decode-json.ts";
import { testConfig, TestPlatform, TestRequest } from "../../test/support/agent.ts";
import { samplesOf, SETTINGS } from "../reference/sample-requests.ts";
import {
  BASE64,
  BINARY,
  BOOLEAN,
  type Components,
  DURATION_TEXT,
  INTEGER,
  listOf,
  mapOf,
  mapValues,
  NUMBER,
  orNull,
  pascalCase,
  type Schema,
  STRING,
  UINT64,
  wordsOf,
} from "./schema.ts";

type Decoder = decode.Decoder<unknown> & { parts?: decode.DecoderParts };

const SCALARS = new Map<Decoder, Schema>([
  [decode.string, STRING],
  [decode.bool, BOOLEAN],
  [decode.int, INTEGER],
  [decode.float, NUMBER],
  [decode.uint64, UINT64],
  [decode.bytes, BASE64],
  [decode.raw, {}],
]);

const GO_TYPES: Record<string, Schema> = {
  string: STRING,
  bool: BOOLEAN,
  int: INTEGER,
  uint32: { ...INTEGER, minimum: 0 },
  float32: NUMBER,
  any: {},
};

/** Decoders that several bodies share. */
const NAMES = new Map<Decoder, string>([
  [checkFields.http, "CheckInput"],
  [proxy, "ProxyInput"],
  [checkBody, "CatalogCheckInput"],
  [serviceBody, "CatalogServiceInput"],
  [tokenBody, "AclTokenInput"],
  [policyBody, "AclPolicyInput"],
  [roleBody, "AclRoleInput"],
  [methodBody, "AclAuthMethodInput"],
  [ruleBody, "AclBindingRuleInput"],
]);

const serviceSchema = (components: Components): Schema => ({
  ...decoderSchema(serviceRequestFields, components),
  required: ["Name"],
});

/** The routes that first read any JSON, and decode it in a second step. */
const DECODED_LATER: Record<string, (components: Components) => Schema> = {
  "/v1/agent/service/register": serviceSchema,
  "/v1/catalog/register-url": serviceSchema,
  "/v1/agent/check/register": (components) => ({ ...decoderSchema(checkFields.http, components), required: ["Name"] }),
  "/v1/discovery-chain/*": (components) => fieldSchema(overrideFields, components),
  "/v1/config": configEntrySchema,
};

/** The route's request body in OpenAPI's form, or undefined if it reads none. */
export async function requestBodyOf(route: RouteRow, components: Components): Promise<object | undefined> {
  const read = route.method === "GET" ? null : await bodyRead(route);
  if (read === null) return undefined;
  if (read === "bytes") return { content: { "application/octet-stream": { schema: BINARY } } };
  const schema = DECODED_LATER[route.path]?.(components) ?? decoderSchema(read.decoder, components);
  if (Object.keys(schema).length === 0)
    throw new Error(`Add ${route.path} to DECODED_LATER in scripts/openapi/requests.ts`);
  return { required: read.required, content: { "application/json": { schema } } };
}

type BodyRead = { decoder: Decoder; required: boolean } | "bytes" | null;

/** What handlers ask before they read a body. */
const PRELIMINARY = new Set<unknown>([authorize, meshSettings, snapshotMayRestore]);
const CONFIG = testConfig({ settings: SETTINGS });
const ID = "00000000-0000-4000-8000-000000000000";

/** Null if the handler calls an endpoint or replies without having read a body. No endpoint really runs. */
function bodyRead(row: RouteRow): Promise<BodyRead> {
  return new Promise((resolve, reject) => {
    const stop = (read: BodyRead): Promise<never> => new Promise(() => resolve(read));
    const call = ({ endpoint }: AnyRequest): unknown => (PRELIMINARY.has(endpoint) ? { isEnabled: true } : stop(null));
    const agent = {
      config: CONFIG,
      tokens: {},
      platform: new TestPlatform({}),
      route: { act: call, query: call, command: call },
    };
    const { target } = samplesOf(row, { ids: { intention: ID, entry: "mesh/mesh" }, snapshot: new Uint8Array() })[0]!;
    const [path = "", query = ""] = target.split("?");
    const request = new TestRequest(row.method, target, undefined, {});
    const context = new Context(
      agent as unknown as Agent,
      new HttpCaller(request),
      new QueryString(query),
      row.tail === undefined ? "" : path.slice(row.path.length - 1),
    );
    context.command = (endpoint) => call({ endpoint } as AnyRequest) as never;
    context.body = () => stop("bytes");
    context.json = (decoder) => stop({ decoder, required: true });
    context.optionalJson = (decoder) => stop({ decoder, required: false });
    Promise.resolve(row.handle(context)).then(() => resolve(null), reject);
  });
}

const durationSchema = (components: Components): Schema =>
  components.add("schemas", "Duration", {
    description: 'Text such as "1m30s", or nanoseconds.',
    anyOf: [DURATION_TEXT, INTEGER],
  });

function decoderSchema(decoder: Decoder, components: Components): Schema {
  if (decoder === decode.duration || decoder === decode.durationText) return durationSchema(components);
  const schema = SCALARS.get(decoder) ?? partsSchema(decoder, (part) => decoderSchema(part, components));
  const name = NAMES.get(decoder);
  return name === undefined ? schema : components.add("schemas", name, schema);
}

function partsSchema({ parts, name }: Decoder, schemaOf: (part: Decoder) => Schema): Schema {
  if (parts === undefined) throw new Error(`The input of the decoder "${name}" is unknown: wrap it in madeOf`);
  if ("like" in parts) return schemaOf(parts.like);
  if ("list" in parts) return listOf(schemaOf(parts.list));
  if ("map" in parts) return mapOf(schemaOf(parts.map));
  if ("words" in parts) return wordsOf(...parts.words);
  const { aliases = {}, dropped = {}, strict } = parts.options;
  const properties = mapValues(parts.fields, schemaOf);
  for (const [field, others] of Object.entries(aliases))
    for (const other of others) properties[other] = { ...properties[field], description: `Another name for ${field}.` };
  for (const [field, part] of Object.entries(dropped))
    properties[field] ??= { ...schemaOf(part), description: "Has no effect." };
  return { type: "object", properties, ...(strict && { additionalProperties: false }) };
}

/** A config entry of any kind. It has the same fields in requests and replies. */
export function configEntrySchema(components: Components): Schema {
  const kinds = mapValues(configEntryFields, (fields, kind) => {
    const own = mapValues(fields, (field) => fieldSchema(field, components));
    const stored = mapValues({ Hash: UINT64, CreateIndex: INTEGER, ModifyIndex: INTEGER }, (each) => ({
      ...each,
      readOnly: true,
    }));
    const properties = { ...own, ...stored, Kind: wordsOf(kind) };
    return components.add("schemas", `${pascalCase(kind)}Entry`, { type: "object", required: ["Kind"], properties });
  });
  const discriminator = { propertyName: "Kind", mapping: mapValues(kinds, ({ $ref }) => $ref) };
  return components.add("schemas", "ConfigEntry", { oneOf: Object.values(kinds), discriminator });
}

function fieldSchema(field: EntryField, components: Components): Schema {
  const schema = fieldTypeSchema(field, components);
  return field.shown && field.zero() === null ? orNull(schema) : schema;
}

function fieldTypeSchema({ type }: EntryField, components: Components): Schema {
  if (typeof type === "string") return type === "time.Duration" ? durationSchema(components) : GO_TYPES[type]!;
  if ("list" in type) return listOf(fieldSchema(type.list, components));
  if ("map" in type) return mapOf(fieldSchema(type.map, components));
  if ("words" in type) return wordsOf(...type.words);
  return { type: "object", properties: mapValues(type.fields, (field) => fieldSchema(field, components)) };
}
