// Writes of expiring keys.
import { toWrite } from "../acl/rights.ts";
import type { CommandResult } from "../state/command.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { CommandEndpoint, Prepared } from "./endpoint.ts";
import { oneValue } from "./gateway-checks.ts";
import { type KvPutArgs, refuseCopy } from "./kv.ts";

/** The arguments of `kvPutExpiring`. */
export interface KvPutExpiringArgs extends Omit<KvPutArgs, "acquire" | "release"> {
  ttlMs: number;
}

/** Writes a key with a TTL. Returns its deadline in epoch milliseconds, or false if the CAS failed. */
export const kvPutExpiring: CommandEndpoint<KvPutExpiringArgs, number | false> = {
  kind: "command",
  name: "kv.put-expiring",
  gateway: { route: "/v1/kv/*", subject: "key", isWrite: true, values: oneValue },
  isSheddable: () => true,
  isBatchable: true,
  replay: deadlineOf,
  needs: ({ key }) => [toWrite("key", key)],
  prepare({ state }, { key, value, flags, cas, ttlMs }): Prepared<number | false> {
    refuseDuringMigration(state);
    refuseCopy(state, key, false);
    const problem = twoWayProblem(state, key);
    if (problem !== null) throw new OperationalError("conflict", problem);
    return {
      command: { type: "kv.set-expiring", key, value, flags, ttlMs, ...(cas !== undefined && { index: cas }) },
      reply: deadlineOf,
    };
  },
};

function deadlineOf(result: CommandResult): number | false {
  if (result.ok) return result.value as number | false;
  throw new OperationalError(result.error.code, result.error.message);
}

/** Returns an error message if another datacenter also writes the key, or else null. */
export function twoWayProblem(state: StateStore, key: string): string | null {
  if (!state.isTwoWay(key)) return null;
  return `key ${JSON.stringify(key)} is replicated in both directions, so it cannot have a TTL or be incremented: use a key outside kv_replication, and ?dc= from other datacenters`;
}

/** The refusal of a TTL or an increment while Consul may still be, or become again, the source of truth. */
export const notDuringMigration = (): OperationalError =>
  new OperationalError(
    "unsupported",
    'Consul has no expiring keys and no increment, so they cannot be used until "proconsul migrate finish"',
    { status: 501, subcode: "not-yet-usable" },
  );

/** @throws OperationalError from the first copy of a migration until it is finished. */
export function refuseDuringMigration({ migration }: StateStore): void {
  if (migration !== null && migration.Phase !== "none" && migration.Phase !== "done") throw notDuringMigration();
}
