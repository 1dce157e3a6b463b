// Makes a seeded script: writes of every kind, hosts that fail and recover, pauses, and reads of every route.
import { isServed } from "../../../scripts/reference/served-routes.ts";
import { routes } from "../../../scripts/whole-api.ts";
import { Random } from "../../../src/util/random.ts";
import type { Asking, Step } from "./script.ts";
import { HANGS } from "./stage-constants.ts";

/** Routes that are left out, and why. */
const NOT_COMPARED: readonly RegExp[] = [
  // They never end, or are not text.
  /^\/v1\/(?:watch|snapshot|agent\/monitor|agent\/metrics\/stream)/,
  // They describe the running instance, or what it costs.
  /^\/debug|^\/v1\/(?:agent\/(?:metrics|self|doctor)|operator\/(?:autopilot\/(?:health|state)|quota))/,
  // Keys are random. Those of services are never stored.
  /\/connect\/ca\/(?:roots|leaf)/,
  // It is large and fixed.
  /openapi/,
];

const NAMES = ["web", "db", "cache"];

/** Services and checks for CONFIG. They have the IDs that the script registers, replaces and removes. */
export const CONFIGURED: object = {
  services: [
    { name: "web", port: 1, check: { ttl: "5m", status: "passing" } },
    { name: "db", port: 1, check: { ttl: "45s", deregister_critical_service_after: "1m" } },
    { name: "cache", port: 1 },
  ],
  checks: [
    { name: "own-web", service_id: "web", http: "https://web.test/", interval: "15s", timeout: "2s" },
    { name: "own-cache", ttl: "5m", status: "warning" },
  ],
};

const PAUSES_MS = [1500, 1500, 1500, 3000, 3000, 7000, 12_000, 26_000, 70_000];
/** Steps stay off whole seconds, at which checks run. Which of two things at one time comes first is not defined. */
const FIRST_MS = 1250;
/** Each operation comes this much later, so that it never coincides with a timer that an earlier one has set. */
const DRIFT_MS = 2;
/** An operation on expiring keys comes this long after another, and before the next step. */
const EXTRA_MS = 1125;
const SWEEP_MS = 10_000;
const EXTRA_SEED = 1_000_000;

/** A request to every GET route, with `web` for each name. A new route is included by itself. */
const EVERY_READ = routes
  .filter((row) => isServed(row) && row.method === "GET" && !NOT_COMPARED.some((pattern) => pattern.test(row.path)))
  .map(({ path }) => path.replace("*", "web"));

const COMMON_READS = [
  "/v1/health/state/any",
  "/v1/health/state/any",
  "/v1/agent/checks",
  "/v1/agent/services",
  "/v1/kv/?recurse",
  "/v1/kv/?keys&separator=/",
  "/v1/session/list",
  "/v1/event/list",
  "/v1/alerts",
  "/v1/catalog/services",
  "/dns-query?name=web.service.consul&type=ANY",
];

const put = (path: string, body?: unknown): Asking => ({
  method: "PUT",
  path,
  ...(body !== undefined && { body: JSON.stringify(body) }),
});

/** Returns three or four steps for each of `count` operations. */
export function randomScript(seed: number, count: number): Step[] {
  const random = new Random(seed);
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)] as T;
  const extra = new Random(seed + EXTRA_SEED);
  const choose = <T>(list: readonly T[]): T => list[extra.below(list.length)] as T;
  const steps: Step[] = [{ atMs: 0, method: "GET", path: "/v1/status/leader" }];
  const sessions: number[] = [];
  const session = (): string => `<from-${pick(sessions.slice(-3)) ?? 0}>`;
  const key = (): string => pick(["web", "web/a", "web/b", "db/a", "lock"]);
  const status = (): string => pick(["passing", "warning", "critical"]);
  const check = (name: string): object => ({
    ...pick<object>([
      { TTL: pick(["10s", "45s", "5m"]) },
      { HTTP: `https://${name}.test/`, Interval: pick(["10s", "15s"]), Timeout: "2s" },
      { HTTP: `https://${name}.test/`, Interval: "10s", Timeout: "2s", FailuresBeforeCritical: 3 },
      { TCP: `${name}.test:80`, Interval: "10s", Timeout: "2s", SuccessBeforePassing: 2, FailuresBeforeWarning: 1 },
      { AliasService: pick(NAMES) },
    ]),
    ...pick([{}, { Status: status() }]),
    ...pick([{}, {}, { DeregisterCriticalServiceAfter: "1m" }]),
  });

  const shortKey = (): string => choose(["web/a", "web/code", "db/a", "count"]);
  // A wake-up between a deadline and its sweep calls a watch early. So watched keys end at the time of a sweep.
  const ttl = (Key: string): string => {
    const ttlMs = choose([2000, 9000, 40_000, 180_000, 86_400_000]);
    return `${ttlMs + (Key.startsWith("web") ? SWEEP_MS - ((atMs + EXTRA_MS + ttlMs) % SWEEP_MS) : 0)}ms`;
  };
  const txn = (...verbs: object[]): Asking =>
    put(
      "/v1/txn",
      verbs.map((KV) => ({ KV })),
    );

  const operations: ((name: string) => Asking | { host: string; status: number })[] = [
    (Name) => put("/v1/agent/service/register", { Name, Address: "10.0.0.1", Port: 80, Check: check(Name) }),
    (Name) => put("/v1/agent/service/register", { Name, Address: "10.0.0.1", Port: 80, Check: check(Name) }),
    (name) => put("/v1/agent/check/register", { Name: `own-${name}`, ServiceID: name, ...check(name) }),
    (name) => put(`/v1/agent/check/update/service:${name}`, { Status: status(), Output: pick(["", "one", "two"]) }),
    (name) => put(`/v1/agent/check/pass/service:${name}`),
    (name) => put(pick([`/v1/agent/service/deregister/${name}`, `/v1/agent/check/deregister/own-${name}`])),
    (name) => put(`/v1/agent/service/maintenance/${name}?enable=${random.below(3) === 0}`),
    (name) => ({ host: `${name}.test`, status: pick([200, 200, 429, 503, HANGS]) }),
    (name) => ({ host: `${name}.test`, status: pick([200, 503]) }),
    (name) => {
      const Check = { Name: "outside", ServiceID: name, Status: status() };
      return put("/v1/catalog/register", { Node: "web", Address: "10.0.0.2", Service: { Service: name }, Check });
    },
    (ServiceID) => put("/v1/catalog/deregister", { Node: "web", ...pick([{}, { ServiceID }]) }),
    () => put(`/v1/kv/${key()}`, random.below(100)),
    () => ({ method: "DELETE", path: `/v1/kv/${key()}${pick(["", "?recurse"])}` }),
    () => {
      sessions.push(steps.length);
      const settings = { TTL: pick(["10s", "30s", "2m"]), LockDelay: "15s", Behavior: pick(["release", "delete"]) };
      return put("/v1/session/create", settings);
    },
    () => put(`/v1/session/${pick(["renew", "renew", "renew", "destroy"])}/${session()}`),
    () => put(`/v1/kv/lock?${pick(["acquire", "acquire", "release"])}=${session()}`, "held"),
    (name) => put(`/v1/event/fire/${name}${pick(["", "", `?service=${pick(NAMES)}`])}`, random.below(100)),
    (Name) => put("/v1/config", { Kind: "service-defaults", Name, Protocol: pick(["tcp", "http"]) }),
    (Name) => ({ ...put("/v1/query", { Name, Service: { Service: Name } }), method: "POST" }),
    (Name) => put("/v1/acl/policy", { Name, Rules: `service "${Name}" { policy = "write" }` }),
    () => put("/v1/acl/token", { ExpirationTTL: "1m" }),
  ];

  // These have their own generator, so that each seed keeps the other steps with which it once found a fault.
  const expiring: ((Key: string) => Asking)[] = [
    (Key) => put(`/v1/kv/${Key}?ttl=${ttl(Key)}${choose(["", "", "&cas=0"])}`, 7),
    (Key) => txn({ Verb: "expire", Key, TTL: ttl(Key) }),
    (Key) => txn({ Verb: "increment", Key, By: choose([1, -3]), ...choose([{ TTL: ttl(Key) }, {}]) }),
    (Key) => txn({ Verb: "get", Key }, { Verb: "delete", Key }),
  ];

  let atMs = FIRST_MS;
  const read = (path: string): void => void steps.push({ atMs: (atMs += pick(PAUSES_MS)), method: "GET", path });
  for (let done = 0; done < count; done++) {
    steps.push({ atMs: (atMs += pick(PAUSES_MS) + DRIFT_MS), ...pick(operations)(pick(NAMES)) });
    if (extra.below(2) === 0) steps.push({ atMs: atMs + EXTRA_MS, ...choose(expiring)(shortKey()) });
    read(pick(COMMON_READS));
    read(pick(pick([COMMON_READS, EVERY_READ])));
  }
  // Long enough for tombstones to be reaped.
  atMs += 20 * 60_000;
  for (const path of [...EVERY_READ, "/v1/watch?once&of=health/since"])
    steps.push({ atMs: (atMs += 1500), method: "GET", path });
  return steps;
}
