// Federation endpoints: the stored `primary_datacenter` record, replication status, and moving the primary (which
// Consul does not support). See
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#primary_datacenter
import { toRead, toWrite } from "../acl/rights.ts";
import { OperationalError, refused } from "../types/error.ts";
import type { Federation, Primary } from "../types/records.ts";
import { anyToken, type CommandEndpoint, everything, noToken, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import type { FederationStatus } from "./federation-view.ts";

/** Why making this datacenter the primary would lose global tokens, or "" if it would not. */
export function missingTokens({ datacenter, acl }: FederationStatus): string {
  if (acl?.replicatesTokens === true && acl.hasAllTokens) return "";
  return `${datacenter} does not have the global ACL tokens: enable ACLs and acl.enable_token_replication on its servers, give them a replication token, and wait until they have caught up`;
}

/** The origin of a write that a secondary forwards to the primary. */
export interface Forwarded {
  from: string;
  /** The primary's epoch, as known to the sender. The epoch rises each time the primary moves. */
  epoch: number;
}

/** Arguments of a command that only the primary carries out. */
export interface ForPrimary {
  forwarded?: Forwarded;
}

/** The stored federation record without its rules, or null if none has been written. */
export const federationGet: QueryEndpoint<null, Federation | null> = {
  kind: "query",
  name: "federation.get",
  gateway: { route: null },
  ignoresFence: true,
  needs: noToken,
  visible: everything,
  run(state) {
    const read = state.federation();
    // Leave out the replication rules: they reveal key prefixes, and anyone may read this record.
    return read.value === null ? read : { ...read, value: { ...read.value, Rules: [] } };
  },
  key: () => "federation.get",
};

/** The datacenter's replication status. */
export const federationStatus: CommandEndpoint<null, FederationStatus> = {
  kind: "command",
  name: "federation.status",
  gateway: { route: null, isWrite: false },
  ignoresFence: true,
  needs: () => [toRead("operator")],
  prepare: ({ federation }) => ({ answer: federation.wanted() }),
};

/** Returns the ID of the store's history, creating it on first use. */
export const federationIdentify: CommandEndpoint<null, string> = {
  kind: "command",
  name: "federation.identify",
  gateway: { route: null, isWrite: false },
  ignoresFence: true,
  needs: anyToken,
  prepare(context): Prepared<string> {
    const { state, datacenter } = context;
    const known = state.federation().value?.StoreID ?? "";
    if (known !== "") return { answer: known };
    const storeId = context.newId();
    return {
      command: { type: "federation.set", datacenter, storeId },
      reply: () => state.federation().value?.StoreID ?? storeId,
    };
  },
};

/** Arguments for moving the primary: the new primary, and the epoch at which the move was planned. */
export interface MoveArgs {
  to: string;
  epoch: number;
}

/** Hands the primary role to another datacenter. This one then stops accepting primary-only writes. */
export const primaryStepDown: CommandEndpoint<MoveArgs, Primary> = {
  kind: "command",
  name: "federation.step-down",
  gateway: { route: "/v1/operator/primary", isWrite: true, values: null },
  ignoresFence: true,
  needs: () => [toWrite("operator")],
  prepare({ federation, datacenter }, { to, epoch }): Prepared<Primary> {
    const { primary } = federation;
    if (primary.Datacenter !== datacenter) throw refused(`${datacenter} is not the primary: ${primary.Datacenter} is`);
    return moved(primary, datacenter, to, epoch);
  },
};

/** `above` is the highest epoch that the caller has seen. */
export interface ForcePromoteArgs extends MoveArgs {
  above: number;
}

/** Promotes a secondary without the old primary's consent. Used when the old primary is lost. */
export const primaryForcePromote: CommandEndpoint<ForcePromoteArgs, Primary> = {
  kind: "command",
  name: "federation.seize",
  gateway: { route: "/v1/operator/primary", isWrite: true, values: null },
  ignoresFence: true,
  needs: () => [toWrite("operator")],
  prepare({ federation, datacenter }, { to, epoch, above }): Prepared<Primary> {
    const { primary } = federation;
    if (to !== datacenter) throw refused(`${datacenter} cannot make ${to} the primary by force`);
    if (primary.Datacenter === datacenter) throw refused(`${datacenter} is the primary`);
    const problem = federation.status.acl === undefined ? "" : missingTokens(federation.status);
    if (problem !== "") throw refused(problem);
    return moved(primary, datacenter, to, epoch, above);
  },
};

function moved(known: Primary, datacenter: string, to: string, epoch: number, above = 0): Prepared<Primary> {
  if (known.Epoch !== epoch)
    throw new OperationalError("conflict", `the primary has already moved to ${known.Datacenter}`);
  const primary: Primary = {
    Datacenter: to,
    Epoch: Math.max(known.Epoch, above) + 1,
    // A forced promotion has no handover, so `From` is empty.
    From: to === datacenter ? "" : datacenter,
    Family: known.Family,
  };
  return {
    command: { type: "federation.set", datacenter, primary },
    reply(result) {
      if (!result.ok) throw refused(result.error.message);
      return primary;
    },
  };
}
