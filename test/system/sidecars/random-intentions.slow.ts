// For random sets of intentions, real sidecars decide as `intention check` does, and as a small model of `Permissions`.
// SETS=1000 runs the whole proof.
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import { dial, exchange, firstBytes, httpApp, intentions, rawRequest, Site, speaks, statusIn, tcpApp } from "./mesh.ts";

const SETS = Number(process.env.SETS ?? 30);
/** They contain each other, or differ only where a pattern would be sloppy. */
const CALLERS = ["web", "web-2", "my-web", "we", "w.b", "Web", "svc"];
/** No certificate has these names. */
const STRANGERS = ["w(b", "web|we", "[a-z]+", "dc1/svc/web", "é"];
const PATHS = ["/", "/a", "/a/b", "/ab", "/A", "/b"];
const METHODS = ["GET", "PUT", "DELETE"];
const VALUES = ["x", "xy", "yx", "X", "z"];

interface Header {
  Name: string;
  Present?: boolean;
  Exact?: string;
  Prefix?: string;
  Suffix?: string;
  Contains?: string;
  Regex?: string;
  Invert?: boolean;
  IgnoreCase?: boolean;
}
interface Permission {
  Action: string;
  HTTP: { PathExact?: string; PathPrefix?: string; PathRegex?: string; Methods?: string[]; Header?: Header[] };
}
interface Request {
  path: string;
  method: string;
  headers: [string, string][];
}

function generator(random: Random) {
  const one = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const some = <T>(list: readonly T[], oneIn: number): T[] => list.filter(() => random.below(oneIn) === 0);
  const header = (Name: string): Header => {
    const kind = one(["Present", "Exact", "Prefix", "Suffix", "Contains", "Regex"]);
    const value = kind === "Present" || (kind === "Regex" ? one(["x|z", ".y?", "[a-z]+"]) : one(VALUES));
    return {
      Name,
      [kind]: value,
      Invert: random.below(4) === 0,
      IgnoreCase: kind !== "Regex" && random.below(3) === 0,
    };
  };
  const permission = (): Permission => ({
    Action: one(["allow", "deny"]),
    HTTP: {
      ...one([{}, { PathExact: one(PATHS) }, { PathPrefix: one(PATHS) }, { PathRegex: one(["/a.*", "/.", "/a|/b"]) }]),
      Methods: some(METHODS, 4),
      Header: some(["X-One", "x-two"], 4).map(header),
    },
  });
  const action = (): string => one(["allow", "deny"]);
  const permissions = (): Permission[] => Array.from({ length: 1 + random.below(7) }, permission);
  const sources = <T>(effect: () => T): Record<string, T> =>
    Object.fromEntries([...some(["*"], 3), ...some(STRANGERS, 4), ...some(CALLERS, 3)].map((name) => [name, effect()]));
  return {
    own: sources(() => (random.below(2) === 0 ? action() : permissions())),
    common: sources(action),
    ofPeer: { Name: one([...CALLERS, "*"]), Peer: "far", Action: action() },
    request: (): Request => ({
      path: one(PATHS),
      method: one(METHODS),
      headers: some(["x-one", "x-two"], 2).map((name) => [name, one(VALUES)]),
    }),
    disguised: (path: string): string => one([path, `${path}?q=/a`, `/z/..${path}`, `/z/%2e%2E${path}`, `/.${path}`]),
  };
}

/** Written from Consul's manual, without the code under test. */
function matches(
  { PathExact, PathPrefix, PathRegex, Methods = [], Header = [] }: Permission["HTTP"],
  request: Request,
): boolean {
  const { path, method } = request;
  const whole = (pattern: string, text: string): boolean => new RegExp(`^(?:${pattern})$`).test(text);
  const holds = ({ Name, Present, Exact, Prefix, Suffix, Contains, Regex, Invert, IgnoreCase }: Header): boolean => {
    const given = request.headers.find(([name]) => name === Name.toLowerCase())?.[1];
    if (Present) return (given !== undefined) !== Invert;
    if (given === undefined) return false;
    if (Regex) return whole(Regex, given) !== Invert;
    const pattern = Exact ?? (Prefix ? `${Prefix}.*` : Suffix ? `.*${Suffix}` : `.*${Contains}.*`);
    return new RegExp(`^${pattern}$`, IgnoreCase ? "i" : "").test(given) !== Invert;
  };
  if (PathExact ? path !== PathExact : PathRegex ? !whole(PathRegex, path) : !path.startsWith(PathPrefix ?? ""))
    return false;
  return (Methods.length === 0 || Methods.includes(method)) && Header.every(holds);
}

async function compare(site: Site, policy: string, seeds: readonly number[]): Promise<Map<string, number>> {
  await site.write(speaks("api", "http"));
  // One service has both kinds of listener, so each set of intentions tests both.
  const httpPort = await site.serve(httpApp("api"));
  const tcpPort = await site.serve(tcpApp("hello"));
  const [overHttp, overTcp] = await Promise.all([
    site.sidecar({ Name: "api", Port: httpPort }),
    site.sidecar({ Name: "api", ID: "raw", Port: tcpPort }, { Config: { protocol: "tcp" } }),
  ]);
  const probes = ["probe-0", "probe-1"];
  const leaves = new Map(
    await Promise.all([...CALLERS, ...probes].map(async (name) => [name, await site.leaf(name)] as const)),
  );
  // These stay open, so a changed intention must also apply to connections that exist.
  const sockets = new Map<string, Socket>([...leaves].map(([name, leaf]) => [name, dial(overHttp.port, leaf)]));
  const statusOf = async (caller: string, text: string): Promise<number> => {
    const reply = await exchange(sockets.get(caller)!, text);
    // After a deny, Envoy answers one more request on each old connection.
    if (/^connection: close/im.test(reply)) {
      sockets.get(caller)!.destroy();
      sockets.set(caller, dial(overHttp.port, leaves.get(caller)));
    }
    return statusIn(reply);
  };
  /** The first attempt is silent. The second one also passes the filter that waits for a byte. */
  const admits = async (caller: string): Promise<boolean> => {
    const socket = dial(overTcp.port, leaves.get(caller));
    const answers = [await exchange(socket), await firstBytes(socket, "ping")].join();
    assert.ok(caller.startsWith("probe") || answers === "hello,ping" || answers === ",", `${caller} gets ${answers}`);
    return answers === "hello,ping";
  };
  const counts = new Map<string, number>();
  const count = (what: string): unknown => counts.set(what, (counts.get(what) ?? 0) + 1);

  for (const [round, seed] of seeds.entries()) {
    const { own, common, ofPeer, request, disguised } = generator(new Random(seed));
    const probe = probes[round % 2]!;
    const lastProbe = probes[1 - (round % 2)]!;
    const entry = intentions("api", { ...own, [probe]: "allow", [lastProbe]: "deny" });
    await site.write(intentions("*", { ...common, nobody: "deny" }), { ...entry, Sources: [ofPeer, ...entry.Sources] });
    // Under a default of allow, a sidecar that has no intentions yet admits the probe too.
    if (round === 0)
      await eventually(
        "both sidecars have intentions",
        async () => (await statusOf(lastProbe, rawRequest("/"))) === 403 && !(await admits(lastProbe)),
      );
    // The last write alone admits the probe.
    await eventually(
      "both sidecars have the set",
      async () => (await statusOf(probe, rawRequest("/"))) === 200 && admits(probe),
    );
    const about = (caller: string): string =>
      `seed ${seed}, default ${policy}, from ${caller}: ${JSON.stringify({ own, common })}`;
    const requests = CALLERS.map(() =>
      Array.from({ length: 8 }, request).map((each) => [each, disguised(each.path)] as const),
    );
    const check = async (caller: string, at: number): Promise<void> => {
      const { Allowed } = await site.ask("GET", `connect/intentions/check?source=${caller}&destination=api`);
      assert.equal(await admits(caller), Allowed, `over TCP, ${about(caller)}`);
      count(`connections ${Allowed ? "allowed" : "denied"}`);
      const effect = own[caller] ?? own["*"];
      for (const [each, path] of requests[at]!.slice(0, Array.isArray(effect) ? 8 : 1)) {
        const allowed = Array.isArray(effect)
          ? (effect.find(({ HTTP }) => matches(HTTP, each))?.Action ?? policy) === "allow"
          : Allowed;
        const text = rawRequest(path, each.method, each.headers);
        assert.equal(await statusOf(caller, text), allowed ? 200 : 403, `${text}${about(caller)}`);
        count(`requests ${allowed ? "allowed" : "denied"}`);
      }
    };
    await Promise.all(CALLERS.map(check));
  }
  for (const socket of sockets.values()) socket.destroy();
  await site.assertNothingRejected();
  return counts;
}

for (const [at, policy] of ["deny", "allow"].entries())
  test(`sidecars obey random intentions when the default is ${policy}`, { skip: envoyUnavailable() }, async (t) => {
    const site = await Site.start({ config: { default_intention_policy: policy } });
    t.after(() => site.stop());
    const counts = await compare(
      site,
      policy,
      Array.from({ length: SETS / 2 }, (_, round) => 2 * round + at + 1),
    );
    t.diagnostic(
      [...counts]
        .sort()
        .map(([what, count]) => `${count} ${what}`)
        .join(", "),
    );
    assert.equal(counts.size, 4, "every outcome occurs");
  });
