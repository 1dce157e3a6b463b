// Seeded chains and requests without expected results. Few words are used, so that conditions often hold.
import { Random } from "../../../src/util/random.ts";
import { type Case, type CaseInstance, type CaseRequest, resolver, router, splitter } from "./cases.ts";

/** A service refers only to itself and to later ones, so there is no cycle. */
const SERVICES = ["api", "other", "spare"];
const PATHS = ["/a/b", "/a/bc", "/A/b", "/a/c", "/b/a", "/ab/B"];
const VALUES = ["x", "xy", "yx", "X", "x, y"];
const REQUESTS = 8;

export function randomCase(seed: number): Case {
  const random = new Random(seed);
  const chance = (share: number): boolean => random.float() < share;
  const one = <T>(...items: T[]): T => items[Math.floor(random.float() * items.length)];
  const some = <T>(counts: number[], make: () => T): T[] => Array.from({ length: one(...counts) }, make);

  const hasSubsets = SERVICES.map(() => chance(0.7));
  const reference = (from: number) => {
    const at = one(...[0, 1, 2].slice(from));
    return { Service: SERVICES[at], ...(hasSubsets[at] && chance(0.6) && { ServiceSubset: one("v1", "v2") }) };
  };
  const entries: Case["entries"] = [];
  const instances: CaseInstance[] = [];
  for (const at of [2, 1, 0]) {
    const service = SERVICES[at];
    for (const version of hasSubsets[at] ? ["v1", "v2"] : [undefined])
      instances.push({
        service,
        version,
        status: one<CaseInstance["status"]>(undefined, undefined, undefined, "warning", "critical"),
      });
    // With these policies, the shares of two versions in one target can be compared.
    const LoadBalancer = { Policy: one("round_robin", "random") };
    const Failover = chance(0.5)
      ? { [hasSubsets[at] ? one("*", "*", "v1") : "*"]: { Targets: some([1, 2], () => reference(at)) } }
      : undefined;
    if (hasSubsets[at]) {
      const subset = (version: string) => ({ Filter: `Service.Meta.version == ${version}`, OnlyPassing: chance(0.3) });
      const Subsets = { v1: subset("v1"), v2: subset("v2") };
      entries.push(resolver({ DefaultSubset: one("v1", "v2", ""), Subsets, Failover, LoadBalancer }, service));
    } else {
      const rule = at < 2 && chance(0.4) ? { Redirect: reference(at + 1) } : { Failover, LoadBalancer };
      entries.push({ Kind: "service-resolver", Name: service, ...rule });
    }
    const first = reference(at);
    const second = reference(at);
    const Weight = one(0, 20, 50, 66.67);
    if (at < 2 && chance(0.4) && JSON.stringify(first) !== JSON.stringify(second))
      entries.push(
        splitter(
          [
            { Weight, ...first },
            { Weight: 100 - Weight, ...second },
          ],
          service,
        ),
      );
  }

  const header = () => ({
    Name: one("h1", "H2"),
    Invert: chance(0.3),
    ...one<object>(
      { Present: true },
      { Exact: one(...VALUES) },
      { Prefix: one("x", "y") },
      { Suffix: one("x", "y") },
      { Regex: one("x|y", "x.*", "(?i)x", ".y") },
    ),
  });
  const parameter = () => ({
    Name: "q",
    ...one<object>({ Present: true }, { Exact: one("x", "xy") }, { Regex: one("x|y", ".*y") }),
  });
  const match = () => ({
    ...one<object>(
      {},
      { PathExact: one(...PATHS) },
      { PathPrefix: one("/a", "/a/", "/A/b", "/b") },
      { PathRegex: one("/a/b|/b/.", "/a.*", "/[ab]+/[a-c]", "a/b") },
    ),
    CaseInsensitive: chance(0.3),
    Header: some([0, 0, 1, 1, 1, 2], header),
    QueryParam: some([0, 0, 0, 0, 0, 1], parameter),
    Methods: one([], [], [], [], ["POST", "PUT"], ["GET"]),
  });
  entries.push(router(some([3, 6, 9], () => ({ Match: { HTTP: match() }, Destination: reference(0) }))));

  const request = (): CaseRequest => ({
    method: chance(0.85) ? "POST" : one("GET", "PUT"),
    path: one(...PATHS) + (chance(0.8) ? "" : one("?q=x", "?q", "?r=x&q=xy", "?q=y&q=x", "?q=%78")),
    headers: Object.fromEntries(["h1", "h2"].filter(() => chance(0.7)).map((name) => [name, one(...VALUES)])),
  });
  return { name: `seed ${seed}`, entries, instances, requests: some([REQUESTS], request) };
}
