// Chooses a split by its weight, and an instance by the resolver's policy.
import type { Balancer } from "../discovery/balancer.ts";
import type { Instance } from "../discovery/instance.ts";
import type { MatchedRequest } from "./matching.ts";
import { parameterOf } from "./matching.ts";
import type { PlannedRoute } from "./plan.ts";

/** Picks one of `instances`, which must not be empty. */
export type Picker = (
  instances: readonly Instance[],
  policy: string | undefined,
  key: string,
  tried?: ReadonlySet<string>,
) => Instance;

/** The item at a share of the total weight. @param share in [0, 1) */
export function weighted<T extends { weight: number }>(items: readonly T[], share: number): T {
  let rest = share * items.reduce((sum, { weight }) => sum + weight, 0);
  return items.find(({ weight }) => (rest -= weight) < 0) ?? (items[0] as T);
}

/** Under every policy, the balancer says which instances are ejected. It also picks if all are ejected or tried. */
export function picker(loads: Balancer, random: () => number): Picker {
  // Isolates that live for one request must not all start at the same instance.
  let turn: number | undefined;
  return (instances, policy = "", key, tried) => {
    const lightest = loads.pick(instances, tried) as Instance;
    const isHashed = key && (policy === "ring_hash" || policy === "maglev");
    if (!isHashed && policy !== "random" && policy !== "round_robin") return lightest;
    const ejected = new Set(loads.ejected());
    const open = instances.filter((instance) => !ejected.has(instance.key) && !tried?.has(instance.key));
    if (!open.length) return lightest;
    if (isHashed) return highest(open, key);
    if (policy === "random") return weighted(open, random());
    const weights = open.map(({ weight }) => weight);
    turn = (turn ?? Math.floor(random() * 2 ** 20)) + 1;
    // Steps of the golden ratio spread unequal shares evenly over time.
    return weights.every((weight) => weight === weights[0])
      ? (open[turn % open.length] as Instance)
      : weighted(open, (turn * 0.618_033_988_749_895) % 1);
  };
}

/**
 * Weighted rendezvous hashing (Schindelhauer and Schomaker). Like a ring, it moves only the keys of an instance that
 * comes or goes, but it has no table that each new isolate would have to build.
 */
function highest(instances: readonly Instance[], key: string): Instance {
  const seed = hash(key, 0x811c_9dc5);
  const scores = instances.map((each) => -each.weight / Math.log((hash(each.key, seed) + 0.5) / 2 ** 32));
  return instances[scores.reduce((best, score, at) => (score > (scores[best] as number) ? at : best), 0)] as Instance;
}

/** FNV-1a, then MurmurHash3's last step, so that similar texts get unrelated numbers. */
function hash(text: string, seed: number): number {
  let state = seed;
  for (let at = 0; at < text.length; at++) state = Math.imul(state ^ text.charCodeAt(at), 0x0100_0193);
  state = Math.imul(state ^ (state >>> 16), 0x85eb_ca6b);
  state = Math.imul(state ^ (state >>> 13), 0xc2b2_ae35);
  return (state ^ (state >>> 16)) >>> 0;
}

/** What a request's hash policies select, or "". `cookies` are the Set-Cookie lines of the cookies that it lacked. */
export function stickinessOf(
  { hashPolicies }: PlannedRoute,
  asked: MatchedRequest,
  random: () => number,
): { key: string; cookies: string[] } {
  let key = "";
  const cookies: string[] = [];
  for (const { Field, FieldValue: name = "", CookieConfig = {}, Terminal } of hashPolicies) {
    let value: string | undefined;
    if (Field === "header") value = asked.header(name.toLowerCase());
    if (Field === "query_parameter") value = parameterOf(asked, name);
    if (Field === "cookie") {
      const pairs = (asked.header("cookie") ?? "").split(";").map((pair) => pair.trim());
      const pair = pairs.find((each) => each.startsWith(`${name}=`));
      value = pair?.slice(name.length + 1).replace(/^"(.*)"$/, "$1");
      const { Session, TTL = 0, Path } = CookieConfig;
      if (!value && (Session || TTL)) {
        value = [0, 0].map(() => Math.floor(random() * 2 ** 32).toString(16)).join("");
        const age = TTL ? `; Max-Age=${Math.floor(Number(TTL) / 1e9)}` : "";
        cookies.push(`${name}="${value}"${age}${Path ? `; Path=${Path}` : ""}; HttpOnly`);
      }
    }
    if (value !== undefined) key += `${value}\n`;
    if (Terminal && key) break;
  }
  return { key, cookies };
}
