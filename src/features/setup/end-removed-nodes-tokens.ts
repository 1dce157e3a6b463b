// Ends the tokens of machines that are gone. A laptop that sleeps is removed from the catalog too, so they get a grace.
// It is counted in days on which a leader ran, because the whole datacenter may be off for a year, and clocks jump.
// The count stands in each token's description: operators see it there, and it outlasts every leader.
import { tokenHash } from "../../acl/hash.ts";
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import type { AclToken } from "../../types/acl.ts";
import { machineOf } from "./machine-tokens.ts";

/** Three times the life of a certificate, which a client agent may renew after its expiry. */
export const GRACE_DAYS = 90;
/** A new leader also waits this long, so that agents that start with it can register first. */
export const COUNT_EVERY_MS = 3_600_000;

const COUNT = /; node gone: day (\d+) of \d+ on (\S+)$/;

/** The writes that bring the counts up to date. Without `today`, it only clears those of machines that are back. */
export function countAbsences(state: StateStore, datacenter: string, today: string | null): Command[] {
  const byHolder = new Map<string, { node: string; tokens: AclToken[] }>();
  for (const token of state.aclTokens().value) {
    const node = machineOf(token, datacenter);
    if (node === null) continue;
    const holder = `${node} ${token.NodeIdentities === undefined}`;
    byHolder.set(holder, { node, tokens: [...(byHolder.get(holder)?.tokens ?? []), token] });
  }
  return [...byHolder.values()].flatMap(({ node, tokens }) =>
    tokens.flatMap((token): Command[] => {
      // Another machine has joined under that name. A restore can mislead the index, and a wrong clock the time.
      const isReplaced = tokens.some(
        (other) => other.CreateIndex > token.CreateIndex && other.CreateTime > token.CreateTime,
      );
      const [count = "", days = "0", countedOn] = COUNT.exec(token.Description) ?? [];
      if (!isReplaced && state.nodeNamed(node) !== null) return count === "" ? [] : [described(token, "")];
      if (today === null || today === countedOn) return [];
      if (Number(days) >= GRACE_DAYS) return [{ type: "acl.token-delete", id: token.AccessorID }];
      return [described(token, `; node gone: day ${Number(days) + 1} of ${GRACE_DAYS} on ${today}`)];
    }),
  );
}

function described({ CreateIndex: _created, ModifyIndex: _modified, ...old }: AclToken, count: string): Command {
  const token = { ...old, Description: old.Description.replace(COUNT, "") + count };
  return { type: "acl.token-set", token: { ...token, Hash: tokenHash(token) }, isNew: false };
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
