// Completes what a secondary knows of replication tokens. Copies of tokens bring neither a Worker's address, nor the
// purpose of a token whose description was edited.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { Timer } from "../../../host/timers.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import type { Change } from "../../../state/change.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { RECORDS_FORMAT } from "../../../version.ts";
import { invitationList, replicationTokenShare } from "../endpoints.ts";
import { workerTokens } from "../../invited-worker/known-workers.ts";

const SOON_MS = 200;
const RETRY_MS = 5000;

const canReplicate = (token: StoredToken | null): boolean =>
  token?.Local === false && token.Policies?.some(({ ID }) => ID === GLOBAL_MANAGEMENT_ID) === true;

const matters = (change: Change): boolean =>
  change.table === "aclTokens"
    ? canReplicate(change.after ?? change.before)
    : change.table === "datacenterFacts" || change.table === "federation";

/** Runs on every server. */
export function learningReplicationTokens(agent: Agent): ServerPart {
  const { server, timers, log } = agent;
  let timer: Timer | null = null;
  const step = async (): Promise<void> => {
    if (server.federation.isPrimary || server.state.formatVersion < RECORDS_FORMAT || server.state.isFrozen) return;
    await shareOwn(agent);
    if (server.leading) await copyWorkers(agent);
  };
  const failed = (error: unknown): void => {
    // The links to the primary fail too, and report it.
    log.debug("failed to record the replication tokens, will retry", { error });
    stepIn(RETRY_MS);
  };
  const stepIn = (ms: number): void => {
    if (timer?.pending !== true) timer = timers.after(ms, () => void step().catch(failed));
  };
  const stepSoon = (): void => stepIn(SOON_MS);
  agent.tokens.onChange(stepSoon);
  return {
    led: stepSoon,
    replaced: stepSoon,
    changed: (changes) => void (changes.some(matters) && stepSoon()),
    stop: () => timers.cancel(timer),
  };
}

/** Only if the datacenter has no recorded token. Its other servers could not replicate then. */
async function shareOwn({ server: { state }, tokens, route, datacenter }: Agent): Promise<void> {
  const token = state.aclTokenBySecret(tokens.replication).value;
  const isRecorded = state
    .purposedTokens()
    .some(
      ({ Purpose, Datacenter, AccessorID }) =>
        AccessorID === token?.AccessorID || (Purpose === "replication" && Datacenter === datacenter),
    );
  if (canReplicate(token) && !isRecorded)
    await route.act(newRequest(replicationTokenShare, null, askedBy(tokens.replication)));
}

async function copyWorkers({ server, serverRole, route }: Agent): Promise<void> {
  const origin = { token: serverRole.replicationToken(), datacenter: server.federation.primary.Datacenter };
  const { shared } = await route.query(newRequest(invitationList, null, origin));
  const known = new Set(workerTokens(server.state).map(({ AccessorID }) => AccessorID));
  for (const { ID: id, Datacenter: datacenter, Worker: address } of shared.read.value)
    if (address !== undefined && !known.has(id) && server.state.aclToken(id).value !== null)
      await server.write({ type: "setup.note-replication-token", id, datacenter, address }, "Worker invited");
}
