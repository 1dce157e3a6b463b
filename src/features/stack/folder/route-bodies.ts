// Reads the roles, auth methods, binding rules and prepared queries in a stack's folder. Each is written like the body
// that its HTTP route takes.
import { roleBody } from "../../../http/routes/acl-body.ts";
import { queryBody } from "../../../http/routes/prepared-query.ts";
import { foldSnake, partsOf } from "../../../util/decode-json.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { CONFIG_DECODERS, parseMethodConfig } from "../../login/config-and-algorithms.ts";
import { methodBody, ruleBody } from "../../login/routes.ts";
import { masker } from "../secrets.ts";
import { bindingRuleName, type RecordKindName } from "../types.ts";
import { fieldsAt, hasField, nameAt, type Refusals, spotOf } from "./fields.ts";
import { type Layer, resolved } from "./layer.ts";
import { expectedNames } from "./problems.ts";
import { type Data, FromEnv, isData, type Spot } from "./source.ts";

const NO_ID = "IDs differ between datacenters, so the folder uses names: remove this field";
const REFUSALS: Refusals = new Map([
  ["ID", NO_ID],
  ["Policies.ID", NO_ID],
  ["Token", "tokens are never in the folder: remove this field"],
  ["Session", "a query with a session is deleted when that ends: remove this field"],
]);

function addNamed(layer: Layer, kind: RecordKindName, spot: Spot, { Name, ...body }: Data, fileName?: string): void {
  const name = nameAt(spot, "Name", Name ?? fileName);
  if (name !== null) layer.add({ kind, name, body, place: spot.place });
}

/** Reads one role. A policy may be given as just its name. */
export function readRole(layer: Layer, spot: Spot, fileName?: string): void {
  const role = spot.value as Data;
  for (const [key, links] of spot.fields())
    if (key.toLowerCase() === "policies" && links.value !== null)
      role[key] = links.items().map(({ value }) => (typeof value === "string" ? { Name: value } : value));
  addNamed(layer, "role", spot, fieldsAt(spot, roleBody, REFUSALS), fileName);
}

/** Reads one auth method. */
export function readAuthMethod(layer: Layer, spot: Spot, fileName?: string): void {
  if (!hasField(spot, "Type")) spot.refuse('expected a field Type, such as "jwt"');
  const before = layer.problems.count;
  const body = fieldsAt(spot, methodBody);
  const parts = CONFIG_DECODERS.has(body["Type"]) ? partsOf(CONFIG_DECODERS.get(body["Type"])!) : null;
  if (parts !== null && "fields" in parts) {
    const config = spotOf(spot, "Config");
    if (isData(body["Config"])) body["Config"] = methodConfig(config, body["Config"], Object.keys(parts.fields));
    const { record, unset } = resolved({ kind: "auth-method", name: "", body, place: spot.place }, layer.variables);
    try {
      const { Type, Config = null } = record.body;
      if (layer.problems.count === before && unset.length === 0) parseMethodConfig({ Type, Config } as never);
    } catch (error) {
      config.refuse(masker([record], layer.variables)(messageOf(error)));
    }
  }
  addNamed(layer, "auth-method", spot, body, fileName);
}

/** A server stores `Config` as it is given, in any case. Only snake_case must change, or a dump would differ. */
function methodConfig(spot: Spot, config: Data, names: readonly string[]): Data {
  const spelt = (key: string): string => {
    const name = names.find((each) => foldSnake(each) === foldSnake(key));
    if (name === undefined) spotOf(spot, key).refuse(`unknown field; ${expectedNames(key, names)}`);
    return name !== undefined && key.includes("_") ? name : key;
  };
  return Object.fromEntries(Object.entries(config).map(([key, value]) => [spelt(key), value]));
}

/** Reads one prepared query. */
export function readQuery(layer: Layer, spot: Spot, fileName?: string): void {
  const query = fieldsAt(spot, queryBody, REFUSALS);
  const { Name, ...body } = query;
  if (!hasField(spot, "Service")) spot.refuse("expected a block Service, with the service's name in its field Service");
  // The template without a name matches every name.
  if (Name === "" && isData(body["Template"]) && body["Template"]["Type"])
    layer.add({ kind: "query", name: "", body, place: spot.place });
  else addNamed(layer, "query", spot, query, fileName);
}

/** Reads one binding rule. */
export function readBindingRule(layer: Layer, spot: Spot): void {
  const body = fieldsAt(spot, ruleBody, REFUSALS);
  const names = ["AuthMethod", "BindType", "BindName"].map((field) => nameAt(spot, field, body[field]));
  const others = { Selector: [body["Selector"]], BindVars: Object.values(body["BindVars"] ?? {}) };
  for (const [field, values] of Object.entries(others))
    if (values.some((value) => value instanceof FromEnv))
      return spotOf(spot, field).refuse("names the record, so it cannot come from the environment");
  if (!names.includes(null)) layer.add({ kind: "binding-rule", name: bindingRuleName(body), body, place: spot.place });
}
