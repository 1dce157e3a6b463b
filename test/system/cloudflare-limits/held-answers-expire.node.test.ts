// From its deadline on, no answer that the Worker or a replica holds shows a key. The clock is virtual, so every read
// below falls between the deadline and the sweep.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundle } from "../../runtimes/cloudflare/local-worker.ts";
import { FREE_PLAN } from "./account.ts";
import { runStage } from "./run-stage.ts";
import type { TimedStep } from "./timeline.ts";

const DEADLINE_MS = 13_000;
const SWEEP_MS = 20_000;
const READER = "7b0c1d52-3c55-4b0e-9f0a-5d1c9a6e2f11";
/** More than an object reads at once, so that the list is sent in pages. */
const LONG = 2500;
/** A lasting raw value that looks like an overdue entry. */
const DECOY = '[{"ExpiresAt":"2020-01-01T00:00:00.000Z"}]';

const put = (atMs: number, path: string, body: unknown): TimedStep => ({ atMs, method: "PUT", path, body });

/** Each expires at `DEADLINE_MS`, and is called `code`. */
const writes = (hasAcls: boolean): TimedStep[] => [
  { atMs: 0, path: "status/leader" },
  ...(hasAcls
    ? [
        put(500, "acl/policy", { Name: "read", Rules: 'key_prefix "" { policy = "read" }' }),
        put(600, "acl/token", { SecretID: READER, Policies: [{ Name: "read" }] }),
      ]
    : []),
  ...Array.from({ length: LONG / 100 }, (_, part) =>
    put(
      1000,
      "txn",
      Array.from({ length: 100 }, (__, at) => ({ KV: { Verb: "set", Key: `long/a${100 * part + at}` } })),
    ),
  ),
  put(1000, "kv/short/lasting", DECOY),
  put(1000, "kv/short/later?ttl=1h", "x"),
  ...["long", "short", "empty"].map((folder) =>
    put(3000, `kv/${folder}/code?ttl=10s`, folder === "empty" ? "" : "code"),
  ),
  // As the last write, it leaves its empty folder with the same index.
  put(3000, "kv/only/code?ttl=10s", "code"),
];

const READS = [
  "kv/short/code?stale",
  "kv/short/code?stale&pretty",
  "kv/short/code?stale&raw",
  "kv/empty/code?stale&raw",
  "kv/short/?stale&recurse",
  "kv/only/?stale&recurse",
  "kv/long/?stale&recurse",
];
const OTHERS = [
  "batch?stale&read=kv/short/code&read=kv/short/%3Frecurse",
  "watch/kv/short/code",
  "watch/kv/short/?recurse",
  "watch?compact&of=kv/short/code",
];

for (const hasReplica of [false, true])
  for (const hasAcls of [false, true]) {
    const setting = `${hasReplica ? "with" : "without"} a replica, ${hasAcls ? "with" : "without"} ACLs`;
    const play = async (steps: TimedStep[]): ReturnType<typeof runStage<"playTimeline">> => {
      const variables = {
        ...(hasAcls && { CONFIG: 'acl { enabled = true, default_policy = "deny" }' }),
        ...(hasReplica && { REPLICA_REGIONS: "enam" }),
      };
      const all = [...writes(hasAcls), ...steps.map((step) => (hasAcls ? { ...step, token: READER } : step))];
      return runStage(await bundle(), { variables, limits: FREE_PLAN, sleepsAfterMs: 0 }, "playTimeline", {
        steps: all,
      });
    };

    test(`no held answer shows an overdue key, ${setting}`, async () => {
      const seen = await play([
        ...[...READS, ...OTHERS].flatMap((path) => [
          { atMs: 5000, path, as: `first ${path}` },
          { atMs: DEADLINE_MS - 300, path, as: `before ${path}` },
          { atMs: DEADLINE_MS, path, as: `after ${path}` },
        ]),
        // A separator has no effect here, but keeps a replica from renewing these answers for the reads above.
        ...READS.flatMap((path) => [
          { atMs: 7000, path: `${path}&separator=a&index=<first ${path}>&wait=8s`, as: `timed out ${path}` },
          { atMs: 7000, path: `${path}&index=<first ${path}>&wait=60s`, as: `woken ${path}` },
          { atMs: 16_000, path: `${path}&separator=b&index=<first ${path}>&wait=60s`, as: `late ${path}` },
        ]),
      ]);
      for (const [name, { status, body, headers, atMs }] of Object.entries(seen)) {
        const shows = name.includes("raw") ? status === 200 : /"Key": ?"\w+\/code"/.test(body.replaceAll("\\", ""));
        assert.ok(status === 200 || status === 404, `${name}: ${status} ${body}`);
        assert.equal(shows, /^(?:first|before)/.test(name), `${name} at ${atMs}: ${body.slice(-300)}`);
        if (name.includes("stale")) assert.equal("x-proconsul-replica" in headers, hasReplica, name);
        if (name.includes("long/")) assert.equal(JSON.parse(body).length, LONG + Number(shows), name);
        if (name.startsWith("timed out")) assert.ok(atMs >= 15_000 && atMs < 16_000, `${name} at ${atMs}`);
        if (!/^(?:woken|late)/.test(name)) continue;
        // They end with the sweep, or before it if the empty answer has the index of a later write.
        const first = seen[name.replace(/^\w+/, "first")]!;
        assert.ok(atMs < SWEEP_MS + 1000, `${name} at ${atMs}`);
        assert.ok(Number(headers["x-consul-index"]) > Number(first.headers["x-consul-index"]), name);
      }
      assert.equal(
        seen["first kv/short/code?stale&raw"]!.headers["x-proconsul-expires-at"],
        "2030-01-01T00:00:13.000Z",
      );
    });

    test(`a crowd costs few calls to the object while a key awaits its sweep, ${setting}`, async () => {
      const paths = ["kv/short/?stale&recurse", "kv/short/lasting?stale&raw"];
      const crowd = Array.from({ length: 300 }, (_, at) => ({
        atMs: DEADLINE_MS + 50 * Math.floor(at / 3),
        path: paths[at % 2]!,
      }));
      const seen = await play([
        ...paths.map((path) => ({ atMs: DEADLINE_MS - 500, path })),
        { atMs: DEADLINE_MS - 100, as: "from" },
        ...crowd,
        { atMs: SWEEP_MS - 100, as: "to" },
      ]);
      const requests = seen.to!.usage.requests - seen.from!.usage.requests;
      // A message on the replica's socket counts as a twentieth. Without a replica, each path costs one a second.
      assert.ok(requests > 0 && requests <= (hasReplica ? 0.25 : 12), `${requests} requests`);
    });
  }
