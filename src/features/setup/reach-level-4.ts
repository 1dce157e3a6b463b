// Decides when a datacenter from `init` moves to level 4, after which descriptions decide nothing. That ends the way
// back to 0.3.0, so an upgraded primary waits until somebody edits a description that matters.
import type { Agent } from "../../agent/agent.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { describedMark, describedPurpose } from "../../state/before-level-4.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { uuid } from "../../util/bytes.ts";
import { RECORDS_LEVEL } from "../../version.ts";

/** Raises the level before an operator's command that would change a fact. Null if the command need not wait. */
export function beforeEdit({ server, serverRole }: Agent, command: Command): Promise<void> | null {
  if (server.state.level >= RECORDS_LEVEL || !editsFact(server.state, command)) return null;
  return serverRole.forming.reachLevel(
    RECORDS_LEVEL,
    "editing a token's description",
    "This edit raises the level as soon as it can. It",
  );
}

function editsFact(state: StateStore, command: Command): boolean {
  if (command.type !== "acl.token-set") return false;
  const before = state.aclToken(command.token.AccessorID).value;
  if (before === null || before.Description === command.token.Description) return false;
  return [before, command.token].some((token) => (describedPurpose(token) ?? describedMark(token)) !== null);
}

/** The part that raises the level of a new or secondary datacenter, and then gives any datacenter its ID. */
export function reachingLevel4({ server, serverRole, timers, platform, log }: Agent, isNew: boolean): ServerPart {
  const step = async (): Promise<void> => {
    if (!server.leading || server.state.isFrozen) return;
    // A secondary cannot hold up the edits that it copies.
    if (isNew || !server.federation.isPrimary) await serverRole.forming.wantLevel(RECORDS_LEVEL);
    if (server.state.datacenterFacts?.ID === "")
      await server.write({ type: "setup.set-facts", id: uuid(platform.random(16)) }, "datacenter identified");
  };
  const failed = (error: unknown): void => {
    if (server.leading) log.warn("failed to record the datacenter's ID: the next leader will try again", { error });
  };
  // A part may not write while an entry is applied.
  const stepSoon = (): void => void timers.after(0, () => void step().catch(failed));
  return {
    led: stepSoon,
    restoreDone: stepSoon,
    changed(changes) {
      if (changes.some(({ table }) => table === "federation" || table === "migration" || table === "datacenterFacts"))
        stepSoon();
    },
  };
}
