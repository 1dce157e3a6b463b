// Programs that the tests of types compile. The first two take the folder of a version's declarations.

/** What the released types allowed: any kind, field and verb, and reading them back. */
export const looseProgram = (dist: string): string => `
import type { ConfigEntry, TxnOperation } from "${dist}/client.js";
import type { Client, ConfigArea, QueryDefinition } from "${dist}/client/admin.js";
declare const consul: Client, word: string, read: ConfigEntry, query: QueryDefinition, operation: TxnOperation;
void consul.config.set({ Kind: "a-later-kind", Name: "a", Anything: 1 });
void consul.config.set({ Kind: word });
void consul.config.set(read);
void consul.config.set({ Kind: "service-splitter", name: "a", Splits: [{ Weight: "90", service_subset: "v1" }] });
void consul.txn([{ KV: { Verb: word, Key: "a" } }, { Node: { Verb: "a-later-verb", Node: {} } }]);
export const mock: ConfigArea["set"] = async (entry) => entry.Kind.length > 0 && entry.Anything === 1;
export const texts: (string | undefined)[] = [operation.KV?.Verb, query.Template?.Regexp.trim()];
`;

/** The definitions take what is right, and refuse what is misspelt. */
export const strictProgram = (dist: string): string => `
import type * as app from "${dist}/client.js";
import type { Client, ConfigEntryDefinition } from "${dist}/client/admin.js";
import type { StackConfig } from "${dist}/index.js";
declare const consul: Client, anyEntry: ConfigEntryDefinition;
void consul.config.set(anyEntry);
export const entries: app.ConfigEntryDefinition[] = [
  { Kind: "service-splitter", Name: "api", Splits: [{ Weight: 90, ServiceSubset: "v1" }] },
  { Kind: "service-resolver", Name: "api", ConnectTimeout: "5s", Subsets: { v1: { OnlyPassing: true } } },
  { Kind: "mesh" },
  // @ts-expect-error
  { Kind: "service-spliter", Name: "api" },
  // @ts-expect-error
  { Kind: "service-splitter", Name: "api", Splits: [{ Wieght: 90 }] },
  // @ts-expect-error
  { Kind: "service-splitter", Name: "api", Protocol: "http" },
  // @ts-expect-error
  { Kind: "service-defaults", Name: "api", Protocol: "htpp" },
  // @ts-expect-error
  { Kind: "service-defaults" },
];
export const policy: app.PolicyDefinition = { Name: "a", Rules: "" };
export const method: app.AuthMethodDefinition = { Name: "ci", Type: "jwt", Config: {} };
export const rule: app.BindingRuleDefinition = { AuthMethod: "ci", BindType: "role", BindName: "a" };
export const query: app.NamedQueryDefinition = { Name: "a", Service: { Service: "a", Failover: { NearestN: 2 } } };
export const roles: app.RoleDefinition[] = [
  { Name: "a", Policies: [{ Name: "a" }] },
  // @ts-expect-error
  { Name: "a", Policies: [{ ID: "a" }] },
];
export const stacks: StackConfig[] = [
  { keys: { a: "1", b: { from_env: "B" } }, config: entries, roles, queries: [query] },
  // @ts-expect-error
  { config: [{ Kind: "service-spliter", Name: "api" }] },
];
export const verbs: [app.TxnKVVerb, app.TxnCatalogVerb] = ["check-index", "delete-cas"];
// @ts-expect-error
export const verb: app.TxnKVVerb = "put";
// An editor offers the words only while they stay apart from \`string\`.
export const offered: [
  Extract<NonNullable<app.TxnOperation["KV"]>["Verb"], "cas">,
  Extract<Parameters<Client["config"]["set"]>[0]["Kind"], "mesh">,
] = ["cas", "mesh"];
`;

/** A program that makes its own clients. This one and the next two take the name of an entry point. */
export const ownClientProgram = (entry: string): string => `
import { type Client, createClient } from "${entry}";
const { discover, lead, lock, register, registerUrl, close, kv, catalog, health, agent, session, txn, query, status, transport } =
  createClient();
const parts = { discover, lead, lock, register, kv, catalog, health, agent, session, txn, query, status, transport };
export const fake: Client = { ...parts, close, [Symbol.asyncDispose]: close, registerUrl: async (name) => name.trim() };
declare const Parts: new () => typeof parts;
export class Fake extends Parts implements Client {
  async registerUrl(name: string, url: string) { return registerUrl(name, url); }
  async close() {}
  async [Symbol.asyncDispose]() {}
}
const start = (client = createClient()) => client.registerUrl("a", "https://a.example");
void start(new Fake());
export const made: ReturnType<typeof createClient> = fake;
`;

/** A program that uses, picks and wraps the members of a client. */
export const leadingProgram = (adminEntry: string): string => `
import { type AclArea, type Client, createClient } from "${adminEntry}";
declare const annotated: Client, picked: Pick<Client, "lead">, rest: Omit<Client, "kv">;
void createClient().lead("a", ({ signal }) => signal.aborted);
void annotated.lead("a", ({ signal }) => signal.aborted);
void picked.lead("a", ({ fence }) => fence);
void rest.lead.bind(rest)("a", ({ fence }) => fence);
const { lead, acl } = { ...annotated };
export const wrapped: Client = { ...annotated, lead: (key, work) => lead(key.trim(), work) };
export const given: Parameters<Client["lead"]> = ["a", ({ session }) => session];
export const area: AclArea = acl;
export type Login = ReturnType<Client["acl"]["login"]>;
export interface Narrower extends Client { lead(key: string): Promise<void> }
void annotated.operator.retireService("a").then(() => annotated.ca.roots());
// @ts-expect-error
void annotated.lead(1, () => {});
// @ts-expect-error
export const wrong: Client = { ...annotated, lead: 1 };
`;

/** A program with `exactOptionalPropertyTypes` that takes its options from the environment. */
export const undefinedOptionsProgram = (adminEntry: string): string => `
import { type AgentService, createClient } from "${adminEntry}";
declare const unset: string | undefined, reply: AgentService;
const consul = createClient({ address: unset, token: unset, datacenter: unset, clock: { now: undefined } });
void consul.register({ Name: "a", Address: unset, ID: unset });
void consul.agent.registerService({ Name: "a", Check: { HTTP: unset } });
void consul.agent.members({ segment: unset });
void consul.discover("a", { tag: unset }).fetch("/", { retries: undefined });
createClient({ waitUntil(_: Promise<void>) {} });
export const exact: { Kind?: string } = reply;
`;
