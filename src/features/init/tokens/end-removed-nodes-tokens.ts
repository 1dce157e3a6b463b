// Ends the tokens of machines that are gone. A laptop that sleeps is removed from the catalog too, so they get a grace.
// It is counted in days on which a leader ran, because the whole datacenter may be off for a year, and clocks jump.
import { tokenHash } from "../../../acl/hash.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { Timer } from "../../../host/timers.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import { ABSENCE, describedPurpose } from "../../../state/before-format-4.ts";
import type { Command } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { adoptedTokensOf } from "../adopt/adopted-tokens.ts";
import { machineTokens } from "./machine-tokens.ts";

/** Three times the life of a certificate, which a client agent may renew after its expiry. */
export const GRACE_DAYS = 90;
/** A new leader also waits this long, so that agents that start with it can register first. */
export const COUNT_EVERY_MS = 3_600_000;

/** The writes that bring the counts up to date. Without `today`, it only clears those of machines that are back. */
export function countAbsences(state: StateStore, datacenter: string, today: string | null): Command[] {
  const all = machineTokens(state, datacenter).filter(({ IsExempt }) => !IsExempt);
  const byHolder = new Map<string, StoredToken[]>();
  for (const { Purpose, Node, token } of all) byHolder.getOrInsert(`${Purpose} ${Node}`, []).push(token);
  return all.flatMap(({ Purpose, Node, AbsentDays, CountedOn, token }): Command[] => {
    // Another machine has joined under that name. A restore can mislead the index, and a wrong clock the time.
    const isReplaced = byHolder
      .get(`${Purpose} ${Node}`)!
      .some((other) => other.CreateIndex > token.CreateIndex && other.CreateTime > token.CreateTime);
    if (!isReplaced && state.nodeNamed(Node) !== null) return CountedOn === "" ? [] : counted(token, 0, "");
    if (today === null || today === CountedOn) return [];
    if (AbsentDays < GRACE_DAYS) return counted(token, AbsentDays + 1, today);
    // A node that is still there may be the adopted machine itself, with new tokens.
    const adopted = Purpose === "agent" && state.nodeNamed(Node) === null ? adoptedTokensOf(state, Node) : [];
    return [token, ...adopted].map(({ AccessorID: id }) => ({ type: "acl.token-delete", id }));
  });
}

/** The description shows the count, unless an operator has written it. */
function counted(stored: StoredToken, days: number, countedOn: string): Command[] {
  const { CreateIndex: _created, ModifyIndex: _modified, ...old } = stored;
  const shown = days === 0 ? "" : `; node gone: day ${days} of ${GRACE_DAYS} on ${countedOn}`;
  const token = { ...old, Description: old.Description.replace(ABSENCE, "") + shown };
  const commands: Command[] = [];
  if (describedPurpose(old) !== null)
    commands.push({ type: "acl.token-set", token: { ...token, Hash: tokenHash(token) }, isNew: false });
  commands.push({ type: "setup.count-absence", id: old.AccessorID, days, countedOn });
  return commands;
}

/** The part that counts while its server leads. */
export function endingTokens({ server, timers, platform, log, datacenter }: Agent): ServerPart {
  let counting: Timer | null = null;
  let clearing: Timer | null = null;
  const write = (today: string | null): void => {
    if (!server.leading || server.state.isFrozen) return;
    // All in one turn, so that none overwrites a later change to its token.
    for (const command of countAbsences(server.state, datacenter, today)) {
      if (command.type === "acl.token-delete")
        log.info("deleting a token of a node that is gone", { accessorID: command.id });
      server.write(command, "node gone or back").catch((error: unknown) => {
        if (server.leading) log.warn("failed to update a token of a removed node, will retry", { error });
      });
    }
  };
  const count = (): void => {
    counting = timers.after(COUNT_EVERY_MS, count);
    write(new Date(platform.wall()).toISOString().slice(0, 10));
  };
  const clearSoon = (): void => {
    // One pass serves all the nodes that return together.
    clearing ??= timers.after(1000, () => {
      clearing = null;
      write(null);
    });
  };
  return {
    led() {
      counting = timers.after(COUNT_EVERY_MS, count);
      clearSoon();
    },
    lost: () => timers.cancel(counting),
    changed(changes) {
      if (server.leading && changes.some(({ table, before }) => table === "nodes" && before === null)) clearSoon();
    },
    stop: () => timers.cancel(clearing),
  };
}
