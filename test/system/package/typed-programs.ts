// Programs that released-types.ts compiles. Each takes the folder of a version's declarations.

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
