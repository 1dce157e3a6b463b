// Valid requests for every route. They name records that are called "hush".
import type { RouteRow } from "../../src/http/route-table.ts";
import type { TestBody } from "../support/agent.ts";
import { COORDINATE, NODE } from "./filled-datacenter.ts";

export const ID = "0a000000-0000-4000-8000-000000000001";
const PAIR = "?source=hush&destination=hush";
const QUERY = { Name: "hush", Service: { Service: "hush" } };
const INTENTION = { SourceName: "a", DestinationName: "hush", Action: "deny" };

/** What follows the path, where "hush" or a stored ID is not enough. */
const ENDINGS: Record<string, string[]> = {
  "agent/maintenance": ["?enable=true", "?enable=true&node=hush"],
  "agent/service/maintenance/*": ["hush?enable=true", "hush?enable=true&node=hush"],
  "agent/token/*": ["default"],
  "agent/join/*": ["127.0.0.1"],
  "GET kv/*": ["hush", "hush?raw", "hush?at=0s", "?recurse&at=0s", "?recurse", "?keys", "?keys&separator=/"],
  "DELETE kv/*": ["hush", "?recurse"],
  "history/kv/*": ["hush", "?recurse"],
  "history/config/*": ["service-defaults"],
  "history/undo/kv/*": ["hush?to=0s&cas=1", "?recurse&to=0s&cas=1"],
  "history/undo/restore": ["?of=1&cas=1"],
  "watch/kv/*": ["hush", "?recurse"],
  "watch/health/state/*": ["any"],
  batch: ["?read=kv/%3Frecurse", "?read=catalog/services&read=health/state/any"],
  watch: ["?of=kv/", "?of=changes"],
  "health/state/*": ["any"],
  "GET query/*": ["{id}", "hush/explain", "hush/execute"],
  "GET config/*": ["service-defaults", "service-intentions", "service-defaults/hush"],
  "DELETE config/*": ["service-defaults/hush"],
  "PUT operator/primary": ["?to=dc2"],
  "PUT operator/raft/recovery": [`?lead=${ID}&index=1`],
  "operator/raft/peer": [`?id=${ID}`],
  "internal/ui/service-topology/*": ["hush?kind="],
  "connect/intentions/match": ["?by=source&name=hush"],
  "connect/intentions/check": [PAIR],
  "connect/intentions/exact": [PAIR],
  "PUT acl/token/*": [ID, `${ID}/clone`],
  "acl/token/*": [ID],
  "acl/policy/*": [ID],
  "acl/role/*": [ID],
  "acl/binding-rule/*": [ID],
};

/** Valid bodies, where `{}` is not one. */
export const BODIES: Record<string, TestBody> = {
  "catalog/register-url": { Name: "new", Address: "a.invalid", Check: { HTTP: "http://a.invalid", Interval: "1h" } },
  "agent/service/register": { Name: "new" },
  "agent/check/register": { Name: "new", TTL: "1h" },
  "agent/check/update/*": { Status: "critical" },
  "agent/connect/authorize": { Target: "hush", ClientCertURI: "spiffe://x/ns/default/dc/dc1/svc/hush" },
  "catalog/register": { ...NODE, Address: "10.0.0.2" },
  "catalog/deregister": NODE,
  "coordinate/update": COORDINATE,
  txn: [{ KV: { Verb: "delete", Key: "hush" } }],
  query: QUERY,
  "query/*": QUERY,
  config: { Kind: "mesh" },
  "operator/keyring": { Key: "A".repeat(43) + "=" },

  "connect/intentions": INTENTION,
  "connect/intentions/*": INTENTION,
  "internal/acl/authorize": [],
  "discovery:endpoints": { resource_names: ["hush"] },
};

/** What may follow a route's path. `{id}` stands for a record's ID. */
export const endingsOf = ({ method, path, tail }: RouteRow): string[] =>
  ENDINGS[`${method} ${path.slice(4)}`] ?? ENDINGS[path.slice(4)] ?? [tail === undefined ? "" : "{id}"];
