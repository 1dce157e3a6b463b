// Whether an agent can serve now. A probe goes the way of the request that it asks about, and changes nothing.
import { noToken } from "../../endpoint/endpoint.ts";
import { noLeader, notCaughtUp } from "../../rpc/errors.ts";
import { askedBy, newRequest, READ_NOW } from "../../rpc/request.ts";
import { unlessLost } from "../../rpc/route/retry-loop.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import type { Agent } from "../agent.ts";
import { type AgentAction, LOCAL_READ } from "./action.ts";

/**
 * How long a probe waits for a leader or server. It covers a transfer of leadership, so that the other agents stay
 * ready during it.
 */
const HOLD_MS = 500;
const PROBE_MS_MAX = 2000;
/**
 * A probe may ask for notice before the agent leaves. The agent then stays for at least this long after that probe. The
 * typed client probes each second, and then needs a moment to register elsewhere.
 */
const NOTICE_MS = 2500;
const PROBE = {
  kind: "action",
  isWrite: false,
  gateway: { route: "/v1/status/ready", values: null },
  needs: noToken,
} as const;

/** Asks the leader whether it takes writes. */
export const writeProbe: AgentAction<null, boolean> = {
  ...PROBE,
  name: "ready.write",
  at: "leader",
  run: ({ server }) => (server.sure ? server.writes.isOpen : server.reads.confirmed(() => server.writes.isOpen)),
};

/** Finds a server that answers stale reads. */
export const staleProbe: AgentAction<null, boolean> = {
  ...PROBE,
  name: "ready.stale",
  at: "server",
  run({ server }) {
    if (!server.reads.catchUp.isDone) throw notCaughtUp();
    return true;
  },
};

/** Anybody may ask, so the reasons are fixed, and name no address. */
const notReady = (code: ErrorCode, why: string): OperationalError =>
  new OperationalError(code, `Not ready: ${why}`, { status: 503 });

/** Throws an error with status 503 unless the agent can serve a write, or a stale read. */
export const readiness: AgentAction<{ readonly isStale: boolean; readonly wantsNotice: boolean }, void> = {
  ...LOCAL_READ,
  name: "agent.ready",
  needs: noToken,
  async run(agent, { isStale, wantsNotice }) {
    const { role, timers } = agent;
    if (agent.isStopping) throw notReady("shutting-down", "this agent is shutting down");
    if (wantsNotice) agent.staysUntilMs = timers.now + NOTICE_MS;
    if (role.server?.reads.catchUp.isDone === false)
      throw notReady("no-leader", "this server has not caught up with a leader since its start");
    if (role.server?.fence)
      throw notReady(
        "no-leader",
        'another cluster counts on this server: start it afresh, or run "proconsul operator raft keep". "proconsul doctor" says more',
      );
    if (isStale && role.server !== null) return;
    const isOpen = await unlessLost(probe(agent, isStale), (giveUp) => {
      const timer = timers.after(PROBE_MS_MAX, () => giveUp(noLeader()));
      return () => timers.cancel(timer);
    }).catch((error: unknown) => {
      if (!(error instanceof OperationalError)) throw error;
      throw notReady("no-leader", `this agent reaches no ${isStale ? "server that has caught up" : "leader"}`);
    });
    if (!isOpen) throw notReady("refused", "the leader's log is stalled or read-only");
  },
};

async function probe({ route }: Agent, isStale: boolean): Promise<boolean> {
  const anybody = askedBy("");
  return await route.act(
    newRequest(isStale ? staleProbe : writeProbe, null, anybody, { ...READ_NOW, holdMs: HOLD_MS }),
  );
}
