// Gives the same steps to an object that is always busy, and to one that loses its memory whenever it is idle. All
// replies, alerts and calls of watches must agree. `SLEEP_SEEDS=3-40` tries other seeds.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { bundle } from "../../runtimes/cloudflare/local-worker.ts";
import { FREE_PLAN } from "./account.ts";
import { CONFIGURED, randomScript } from "./random-script.ts";
import { runStage } from "./run-stage.ts";
import type { Step, Transcript } from "./script.ts";
import { HOOKS } from "./stage-constants.ts";

const [FIRST, LAST = FIRST] = process.env.SLEEP_SEEDS?.split("-").map(Number) ?? [];
const SEEDS =
  FIRST === undefined
    ? [1, 2, 4, 6, 10, 1014, 1026, 1037, 1056, 1072]
    : Array.from({ length: LAST! - FIRST + 1 }, (_, at) => FIRST + at);
const OPERATIONS = 60;

const watch = (type: string, more: object): object => ({
  type,
  ...more,
  handler_type: "http",
  http_handler_config: { path: `https://${HOOKS}/${type}` },
});
const configOf = (hasAcls: boolean): string =>
  JSON.stringify({
    ...CONFIGURED,
    acl: { enabled: hasAcls, default_policy: "allow" },
    connect: { enabled: true },
    alerts: { receivers: [{ name: "hook", url: `https://${HOOKS}/alerts`, secret: `whsec_${btoa("s".repeat(32))}` }] },
    watches: [watch("keyprefix", { prefix: "web" }), watch("service", { service: "web" }), watch("event", {})],
  });

/** Lists that are ordered by random IDs, or shuffled, are sorted. */
function sorted(body: string): unknown {
  try {
    return JSON.parse(body, (_, value) =>
      Array.isArray(value) && value.every((each) => each?.ID?.startsWith?.("<id") || each?.AccessorID || each?.TTL >= 0)
        ? value.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))
        : value,
    );
  } catch {
    return body;
  }
}

const TIME = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
/** Alerts look at the catalog once a second at most, and a new instance does not know when the last one looked. */
const ALERTS_WITHIN_MS = 1000;

/** The messages about one subject have an order. Two subjects that are due at one time have none. */
const seriesOf = ({ path, body }: Transcript["deliveries"][number]): string =>
  path === "/alerts" ? `${path} ${JSON.parse(body).data.name}` : path;

/** Each reply and delivery, with the times taken out of it. A missing delivery shifts only those of its own series. */
function comparable({ replies, deliveries }: Transcript) {
  const sent = Map.groupBy(deliveries, seriesOf);
  const all = [
    ...replies.map(({ asked, status, body }, at) => ({ what: `${asked} (step ${at})`, status, body: sorted(body) })),
    ...[...sent].flatMap(([series, own]) =>
      own.map(({ atMs, body }, at) => ({ what: `${series} (message ${at})`, at: new Date(atMs), body: sorted(body) })),
    ),
  ];
  return new Map(
    all.map((each) => {
      const json = JSON.stringify(each);
      const times = (json.match(TIME) ?? []).map((time) => Date.parse(time));
      return [each.what, { seen: JSON.parse(json.replaceAll(TIME, "<time>")), times }];
    }),
  );
}

/** All of them, because one that looks harmless can hide a missing alert. */
function differences(busy: Transcript, evicted: Transcript): string[] {
  const expected = comparable(busy);
  const actual = comparable(evicted);
  const found: string[] = [];
  for (const what of new Set([...expected.keys(), ...actual.keys()])) {
    const awake = expected.get(what);
    const asleep = actual.get(what);
    if (!isDeepStrictEqual(awake?.seen, asleep?.seen)) {
      found.push(`${what}\n  awake:  ${JSON.stringify(awake?.seen)}\n  asleep: ${JSON.stringify(asleep?.seen)}`);
      continue;
    }
    const gaps = awake!.times.map((time, which) => Math.abs(time - asleep!.times[which]!));
    if (Math.max(0, ...gaps) > (/\/alerts|\/history /.test(what) ? ALERTS_WITHIN_MS : 0))
      found.push(`${what}: the times differ by ${gaps} ms`);
  }
  // Reaping tombstones raises the index of an answer that has not changed, unless that answer is still in the cache.
  // The index of events is made from a random ID.
  for (const [at, { asked, index }] of busy.replies.entries())
    if (!asked.includes("/event/") && !(Number(evicted.replies[at]?.index) >= Number(index)))
      found.push(`${asked} (step ${at}): the index is lower`);
  return found;
}

async function compare(steps: Step[], hasAcls: boolean): Promise<Transcript> {
  const code = await bundle();
  const play = (isKeptBusy: boolean): Promise<Transcript> => {
    const options = {
      variables: { CONFIG: configOf(hasAcls) },
      limits: FREE_PLAN,
      sleepsAfterMs: isKeptBusy ? null : 0,
    };
    return runStage(code, options, "playScript", { steps, isKeptBusy });
  };
  const [busy, evicted] = await Promise.all([play(true), play(false)]);
  const found = differences(busy, evicted);
  assert.ok(found.length === 0, found.join("\n"));
  assert.equal(busy.instances, 1);
  return evicted;
}

for (const seed of SEEDS)
  test(`sleep does not show in any reply, alert or watch (seed ${seed})`, async () => {
    const steps = randomScript(seed, OPERATIONS);
    const { instances, replies, deliveries } = await compare(steps, seed % 2 === 0);
    assert.ok(instances > steps.length / 2, `${instances} instances for ${steps.length} steps`);
    assert.ok(replies.filter(({ status }) => status === 200).length > replies.length / 2);
    assert.ok(deliveries.some(({ path }) => path === "/alerts"));
  });
