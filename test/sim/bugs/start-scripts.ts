// Scripts about a server that has not caught up since its start.
import type { SimAgent } from "../sim-agent.ts";
import type { Asked, Directed, Script } from "./script.ts";

const KEY = "/v1/kv/x";
const ACCESSOR = "aaaaaaaa-0000-4000-8000-000000000001";
const SECRET = "55555555-0000-4000-8000-000000000001";
const WAIT_MS = 2000;

/** Crashes all servers, and starts the first again. */
function powerCut(script: Script, [first, ...others]: readonly [SimAgent, ...SimAgent[]]): Promise<boolean> {
  for (const other of others) other.crash();
  return script.restart(first);
}

/** The server hears of its leader a moment before it gets the entries that it missed. */
export const askedWhileStarting: Directed = {
  name: "a server that missed a write gets reads while it starts",
  async run(script) {
    const [a, b] = await script.settled();
    b.crash();
    if (!(await script.done(a, "PUT", KEY, "new"))) return false;
    await script.pass(500);
    script.world.start(b);
    const reads: Asked[] = [];
    for (let ms = 0; ms < 1000 && b.server?.state.kvGet("x").value?.Key === undefined; ms += 1) {
      reads.push(script.ask(b, "GET", `${KEY}?stale`));
      await script.pass(1);
    }
    await script.pass(500);
    if (reads.some(({ reply }) => reply?.status === 404))
      script.world.found("no read shows less", "a key from before the server's start was not found");
    return reads.some(({ reply }) => reply?.status === 200);
  },
};

/** A query that is held for a leader must still end in time. */
export const heldQuery: Directed = {
  name: "a blocking query reaches a server whose leader returns late",
  async run(script) {
    const [a, b, c] = await script.settled();
    if (!(await powerCut(script, [a, b, c]))) return false;
    const waiting = script.ask(a, "GET", `${KEY}?stale&index=1000&wait=${WAIT_MS}ms`);
    await script.pass(WAIT_MS / 4);
    script.world.start(b);
    await script.pass(WAIT_MS);
    if (waiting.reply === undefined) script.world.found("wait", `a query that was to wait ${WAIT_MS} ms still waits`);
    return (await script.leaderOf([a, b])) !== null;
  },
};

/** The token is in the snapshot, and its deletion only in the log. */
export const tokenInSnapshot: Directed = {
  name: "a server starts alone from a snapshot that has a deleted token",
  settings: { acl: { ttlMs: 0, downPolicy: "deny" }, snapshotThreshold: 20, snapshotIntervalMs: 1000 },
  async run(script) {
    const [a, b, c] = await script.settled();
    const token = { AccessorID: ACCESSOR, SecretID: SECRET, Policies: [{ Name: "global-management" }] };
    if (!(await script.done(a, "PUT", "/v1/acl/token", JSON.stringify(token)))) return false;
    const index = a.server?.appliedIndex ?? 0;
    for (let i = 0; i < 25; i += 1) await script.done(a, "PUT", KEY, String(i));
    await script.until(() => (a.server?.raft.snapshotIndex ?? 0) >= index, 10_000);
    if (!(await script.done(a, "DELETE", `/v1/acl/token/${ACCESSOR}`))) return false;
    await script.pass(100);
    if (!(await powerCut(script, [a, b, c]))) return false;
    const asked = script.ask(a, "GET", `/v1/operator/raft/configuration?stale&token=${SECRET}`);
    await script.until(() => asked.reply !== undefined, 10_000);
    if (asked.reply?.status === 200) script.world.found("revoked rights end", "a deleted token works after a restart");
    return a.server?.state.aclToken(ACCESSOR).value !== null;
  },
};

export const scripts: readonly Directed[] = [askedWhileStarting, heldQuery, tokenInSnapshot];
