// Keeps a tunnel to each Worker that the store lists, and makes those Workers known as datacenters.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { KnownDatacenter } from "../../rpc/route/datacenter-router.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Change } from "../../state/change.ts";
import { workerTokens, tunnelsInUse } from "./known-workers.ts";
import { Tunnel } from "./tunnel.ts";

/** Each announcement wakes the Worker, so there is at most one in this time. */
const ANNOUNCE_MS = 1000;

const isReplicated = (change: Change): boolean =>
  change.table === "aclTokens"
    ? !(change.after ?? change.before)!.Local
    : change.table === "aclPolicies" || change.table === "aclRoles" || change.table === "config";

/** Runs on every server. */
export class InvitedWorkers implements ServerPart {
  readonly #agent: Agent;
  readonly #rebuiltMs: number;
  /** By the accessor of the Worker's token, with the oldest first. */
  readonly #tunnels = new Map<string, Tunnel>();
  #looking: Timer | null = null;
  #announcing: Timer | null = null;
  #announcedAt = -Infinity;

  /** @param rebuiltMs see `Applicant` */
  constructor(agent: Agent, rebuiltMs: number) {
    this.#agent = agent;
    this.#rebuiltMs = rebuiltMs;
    tunnelsInUse.set(agent, () => this.#inUse);
    agent.serverRole.wan.more = () => [...this.#inUse.values()].map(asDatacenter);
    agent.network.transportTo = (address, datacenter) => {
      const tunnel = this.#tunnels.size === 0 ? undefined : this.#inUse.get(datacenter);
      return tunnel?.worker.address === address ? tunnel : null;
    };
  }

  started(): void {
    this.#lookSoon();
  }

  replaced(): void {
    this.#lookSoon();
    this.#announceSoon();
  }

  /** The last leader may have stopped before it announced a change. */
  led(): void {
    this.replaced();
  }

  changed(changes: readonly Change[]): void {
    if (changes.some(({ table }) => table === "tokenPurposes")) this.#lookSoon();
    if (this.#tunnels.size === 0) return;
    const isNews = (change: Change): boolean =>
      change.table === "federation" || (isReplicated(change) && this.#agent.server.federation.isPrimary);
    if (changes.some(isNews)) this.#announceSoon();
  }

  stop(): void {
    this.#agent.timers.cancel(this.#looking);
    this.#agent.timers.cancel(this.#announcing);
    for (const tunnel of this.#tunnels.values()) tunnel.stop();
  }

  /** By datacenter. A Worker that was invited again keeps its old tunnel until the new one works. */
  get #inUse(): Map<string, Tunnel> {
    const chosen = new Map<string, Tunnel>();
    for (const tunnel of this.#tunnels.values()) {
      const { datacenter } = tunnel.worker;
      if (tunnel.fault === null || chosen.get(datacenter)?.fault !== null) chosen.set(datacenter, tunnel);
    }
    return chosen;
  }

  #announceSoon(): void {
    const { server, timers } = this.#agent;
    if (!server.leading || this.#tunnels.size === 0 || this.#announcing?.pending === true) return;
    this.#announcing = timers.after(Math.max(0, this.#announcedAt + ANNOUNCE_MS - timers.now), () => {
      this.#announcedAt = timers.now;
      for (const tunnel of this.#inUse.values()) tunnel.announceChange();
    });
  }

  #lookSoon(): void {
    if (this.#looking?.pending !== true) this.#looking = this.#agent.timers.after(0, () => this.#look());
  }

  #look(): void {
    const { server, serverRole, datacenter: own } = this.#agent;
    const wanted = workerTokens(server.state).filter(({ Datacenter }) => Datacenter !== own);
    if (wanted.length + this.#tunnels.size === 0) return;
    const before = new Map(this.#tunnels);
    this.#tunnels.clear();
    for (const { AccessorID, Datacenter: datacenter, WorkerAddress: address, token } of wanted) {
      const changed = (): void => {
        this.#look();
        server.federation.poll(datacenter);
      };
      this.#tunnels.set(
        AccessorID,
        before.get(AccessorID) ??
          new Tunnel(this.#agent, { datacenter, address, token: token.SecretID }, this.#rebuiltMs, changed),
      );
      before.delete(AccessorID);
    }
    for (const tunnel of before.values()) tunnel.stop();
    serverRole.wan.changed();
    if (server.leading && server.federation.isPrimary) this.#endReplaced();
  }

  /** Once a Worker has taken an invitation, its earlier ones end. */
  #endReplaced(): void {
    const { server, log } = this.#agent;
    const connected = new Set<string>();
    for (const [id, { worker, fault }] of [...this.#tunnels].toReversed()) {
      if (connected.has(worker.datacenter))
        server
          .write({ type: "acl.token-delete", id }, "Worker invited again")
          .catch((error: unknown) => log.warn("failed to delete a Worker's earlier invitation", { id, error }));
      if (fault === null) connected.add(worker.datacenter);
    }
  }
}

const asDatacenter = ({ worker: { datacenter, address }, fault }: Tunnel): KnownDatacenter => ({
  name: datacenter,
  servers: [
    { peer: { id: "", address, datacenter }, name: `worker.${datacenter}`, isAlive: fault === null, distanceMs: null },
  ],
  advice: `Check the Worker at ${address}${fault === null ? "" : ` (${fault})`}. If it is gone for good, remove it with "proconsul invite delete ID" in the primary`,
});
