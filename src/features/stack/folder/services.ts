// Reads the services in a stack's folder. They belong to no agent: each is a URL, or a registration in the catalog.
import { URL_PARTS } from "../../../client/discovery/instance.ts";
import { defaultUrlId } from "../../../client/discovery/url-service.ts";
import { registerBody } from "../../../http/routes/catalog-body.ts";
import { durationText, list, map, object, string } from "../../../util/decode-json.ts";
import { quote } from "../../../util/quote.ts";
import { fieldsAt, hasField, nameAt, type Refusals, spotOf } from "./fields.ts";
import { type Draft, identityOf, type Layer } from "./layer.ts";
import { shownPlace } from "./problems.ts";
import { type Data, FromEnv, isData, type Spot } from "./source.ts";

const urlBody = object({
  Name: string,
  URL: string,
  ID: string,
  CheckPath: string,
  Interval: durationText,
  Timeout: durationText,
  Tags: list(string),
  Meta: map(string),
});

const REFUSALS: Refusals = new Map([
  ["ID", "a node is known by its name here: remove its ID"],
  ["Datacenter", "the command chooses the datacenter: remove this field"],
  ["Token", "tokens are never in the folder: remove this field"],
  ["SkipNodeUpdate", "the stack owns the nodes that it names: remove this field"],
]);

/** Reads one service or node. */
export function readService(layer: Layer, spot: Spot, fileName?: string): void {
  if (hasField(spot, "Node")) readRegistration(layer, spot);
  else if (hasField(spot, "URL")) readUrl(layer, spot, fileName);
  else spot.refuse("expected a field URL, or a field Node as in a body of /v1/catalog/register");
}

function readUrl(layer: Layer, spot: Spot, fileName?: string): void {
  const { ID, ...given } = fieldsAt(spot, urlBody);
  const Name = nameAt(spot, "Name", given["Name"] ?? fileName);
  const { URL } = given;
  if (typeof URL === "string" && !URL_PARTS.test(URL)) spotOf(spot, "URL").refuse("expected http(s)://host:port/path");
  if (URL instanceof FromEnv && !ID) return spot.refuse("expected an ID, because the default one would show the URL");
  const secret = URL instanceof FromEnv ? layer.variables[URL.variable] : undefined;
  if (secret && !URL_PARTS.test(secret))
    spotOf(spot, "URL").refuse(
      `expected http(s)://host:port/path in ${(URL as FromEnv).variable}, with no user and no query`,
    );
  if (Name === null || URL === undefined) return;
  const name = nameAt(spot, "ID", ID || defaultUrlId(Name, URL));
  if (name !== null) layer.add({ kind: "url", name, body: { Name, ...given }, place: spot.place });
}

function readRegistration(layer: Layer, spot: Spot): void {
  const { Node, Service, Check, Checks = [], ...own } = fieldsAt(spot, registerBody, REFUSALS);
  const node = nameAt(spot, "Node", Node);
  const id = isData(Service) ? serviceId(spotOf(spot, "Service").items()[0] ?? spot, Service) : undefined;
  if (node === null || id === null) return;
  const checks = checksOf(spot, [...(Check ? [Check as Data] : []), ...(Checks as Data[])], node, id);
  const withChecks = (isOfService: boolean): Data => {
    const some = checks.filter(({ ServiceID }) => Boolean(ServiceID) === isOfService);
    return some.length > 0 ? { Checks: some.map(({ ServiceID: _id, ...check }) => check) } : {};
  };
  addNode(layer, { kind: "node", name: node, body: { ...own, ...withChecks(false) }, place: spot.place });
  if (id === undefined) return;
  const body = { Node, Service: { ...(Service as Data), ID: id }, ...withChecks(true) };
  layer.add({ kind: "service", name: `${node}/${id}`, body, place: spot.place });
}

function serviceId(spot: Spot, { ID, Service }: Data): string | null {
  const name = nameAt(spot, "Service", Service);
  return ID ? nameAt(spot, "ID", ID) : name;
}

function checksOf(registration: Spot, given: readonly Data[], node: string, service: string | undefined): Data[] {
  const spots = ["Check", "Checks"].flatMap((field) =>
    hasField(registration, field) ? spotOf(registration, field).items() : [],
  );
  const checks = new Map<string, Data>();
  for (const [index, { Node, ...check }] of given.entries()) {
    const spot = spots.length === given.length ? spots[index]! : registration;
    const CheckID = nameAt(spot, "CheckID", check["CheckID"] || check["Name"]);
    if (Node && Node !== node) spotOf(spot, "Node").refuse(`expected ${quote(node)}, or no such field`);
    if (check["ServiceID"] && check["ServiceID"] !== service)
      spotOf(spot, "ServiceID").refuse("expected the ID of the Service beside it, or none for a check of the node");
    if (CheckID === null) continue;
    if (checks.has(CheckID)) spot.refuse(`the check ${quote(CheckID)} is given twice`);
    checks.set(CheckID, { ...check, CheckID });
  }
  return [...checks.values()];
}

function isSame(a: unknown, b: unknown): boolean {
  if (a instanceof FromEnv && b instanceof FromEnv) return a.variable === b.variable;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => isSame((a as Data)[key], (b as Data)[key]));
}

/** Several files may describe a node. Each may add fields and checks, but none may contradict another. */
function addNode(layer: Layer, node: Draft): void {
  // A file that only names the node must not replace it for an environment.
  if (Object.keys(node.body).length === 0) return;
  const first = layer.drafts.get(identityOf(node));
  if (first === undefined) return void layer.add(node);
  const differs = (what: string): void => {
    const other = shownPlace(first.place);
    layer.problems.add(node.place, `node ${quote(node.name)}: ${what} differs from ${other}: make them agree`);
  };
  // The whole node is secret if any of its files is.
  if (layer.problems.outside.has(node.place.path)) layer.drafts.set(identityOf(node), { ...first, place: node.place });
  if (first.name !== node.name) differs("the spelling of its name");
  const { Checks = [], ...fields } = node.body;
  for (const [field, value] of Object.entries(fields))
    if (!isSame((first.body[field] ??= value), value)) differs(field);
  for (const check of Checks as Data[]) {
    const checks = (first.body["Checks"] ??= []) as Data[];
    const known = checks.find(({ CheckID }) => CheckID === check["CheckID"]);
    if (known === undefined) checks.push(check);
    else if (!isSame(known, check)) differs(`the check ${quote(check["CheckID"] as string)}`);
  }
}
