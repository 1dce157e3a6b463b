// The leader of a two-server group enlists the configured `witness` for this cluster and adds it to the Raft group.
// Autopilot promotes it to voter, and removes it if the number of servers changes (server/group/autopilot.ts). A
// witness that lost its storage has a new id at the same address, so the old id is removed first.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { PeerClient } from "../../rpc/wire/peer-calls.ts";
import type { Server } from "../../server/server.ts";
import { type WitnessAnswer, type WitnessOrder, WITNESS_PATH } from "../../server/witness/witness-orders.ts";
import { OperationalError } from "../../types/error.ts";
import { isOlderPeer, olderMessage } from "../pool/older-agents.ts";
import type { ClusterId } from "../pool/cluster-id.ts";

/** Dependencies of `WitnessEnlistment`. */
export interface WitnessKeeperOptions {
  /** The witness's address; null if none is configured. */
  readonly address: string | null;
  readonly server: Pick<Server, "group" | "leading">;
  readonly cluster: Pick<ClusterId, "value">;
  readonly client: PeerClient;
  readonly config: { readonly datacenter: string };
  readonly timers: Timers;
  log(level: "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
}

const CHECK_INTERVAL_MS = 2000;
const TIMEOUT_MS = 5000;

type Enlisted = Extract<WitnessAnswer, { id: string }>;

/** Keeps the witness in the group while this server is the leader. */
export class WitnessEnlistment {
  readonly #options: WitnessKeeperOptions;
  #timer: Timer | null = null;
  #isStopped = false;
  /** The last logged error, to avoid repeating it. */
  #lastError = "";
  /** This leader has seen that the witness is not from before 0.8.0. */
  #isChecked = false;

  constructor(options: WitnessKeeperOptions) {
    this.#options = options;
  }

  /** Called when this server becomes the leader. */
  led(): void {
    const { address, server, log } = this.#options;
    const known = server.group.servers.find(({ witness }) => witness === true);
    if (address === null && known !== undefined)
      log(
        "error",
        `the group has the witness ${known.address}, but this server has no such setting and cannot call it: give it the same "witness" as the other server`,
      );
    this.#isChecked = false;
    if (address !== null) this.#later(address, 0);
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  #later(address: string, ms: number): void {
    const { timers, server, log } = this.#options;
    timers.cancel(this.#timer);
    if (this.#isStopped) return;
    this.#timer = timers.after(ms, () => {
      if (!server.leading) return;
      this.#reconcile(address)
        .then(
          () => (this.#lastError = ""),
          (error: unknown) => {
            const text = String(error);
            if (text !== this.#lastError && server.leading)
              log("warn", "the witness cannot be added yet, will retry", { address, error });
            this.#lastError = text;
          },
        )
        .finally(() => this.#later(address, CHECK_INTERVAL_MS));
    });
  }

  async #reconcile(address: string): Promise<void> {
    const { group } = this.#options.server;
    const { servers } = group;
    const known = servers.find(({ witness }) => witness === true);
    if (known === undefined) {
      // Only a group of exactly two servers, both voters, needs a witness.
      const counted = servers.filter(({ id }) => !group.isReadReplica(id));
      const isPair = counted.length === 2 && counted.every(({ voter }) => voter);
      if (!isPair) return;
      await this.#refuseOlder(address, null);
      const { id } = await this.#enlist(address);
      this.#options.log("info", "adding the witness to the group", { id, address });
      await group.change({ kind: "add", id, address, witness: true });
      return;
    }
    if (!this.#isChecked) await this.#refuseOlder(address, known.id);
    const isFine = group.health.servers.some(({ id, healthy }) => id === known.id && healthy);
    if (isFine && known.address === address) return;
    const { id } = await this.#enlist(address);
    if (id === known.id && known.address === address) return;
    this.#options.log("warn", "the witness has changed: replacing the old one", { id: known.id, by: id });
    if (id === known.id) await group.change({ kind: "add", id, address });
    else await group.change({ kind: "remove", id: known.id });
  }

  /** @param id is removed from the group if the witness is too old. */
  async #refuseOlder(address: string, id: string | null): Promise<void> {
    const { client, config, server } = this.#options;
    this.#isChecked = !(await isOlderPeer(client, { address, datacenter: config.datacenter }));
    if (this.#isChecked) return;
    // Without the witness, the group needs both servers.
    const { servers } = server.group.health;
    if (id !== null && servers.every((each) => each.healthy || each.id === id))
      await server.group.change({ kind: "remove", id });
    throw new OperationalError("unsupported", olderMessage("The witness"));
  }

  /** The highest format version that the group's witness supports, or null if it does not answer. */
  async formatVersion(address: string): Promise<number | null> {
    const answer = await this.#enlist(address).catch(() => null);
    return answer?.level ?? null;
  }

  async #enlist(address: string): Promise<Enlisted> {
    const { client, cluster } = this.#options;
    const order: WitnessOrder = { type: "enlist", cluster: cluster.value };
    return decode(await client.call({ id: "", address }, WITNESS_PATH, encode(order), TIMEOUT_MS)) as Enlisted;
  }
}
