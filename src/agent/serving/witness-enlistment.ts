// The leader of two servers takes in the witness of its configuration (`witness`): enlists it for this cluster and adds it to the Raft
// group; autopilot gives it its vote, and takes it out when there are more servers or fewer (server/group/autopilot.ts). A witness that
// has lost its storage is another one under the same address: the old one is removed first.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { PeerClient } from "../../rpc/peer-door.ts";
import type { Server } from "../../server/server.ts";
import { type WitnessOrder, WITNESS_PATH } from "../../server/witness/witness-orders.ts";
import type { ClusterId } from "../pool/cluster-id.ts";

/** What it works with. */
export interface WitnessKeeperOptions {
  /** Where the witness is called; null: there is to be none. */
  readonly address: string | null;
  readonly server: Pick<Server, "group" | "leading">;
  readonly cluster: Pick<ClusterId, "value">;
  readonly client: PeerClient;
  readonly timers: Timers;
  log(level: "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
}

const LOOK_MS = 2000;
const TIMEOUT_MS = 5000;

/** Works while this server leads. */
export class WitnessEnlistment {
  readonly #options: WitnessKeeperOptions;
  #timer: Timer | null = null;
  #isStopped = false;
  /** What failed last, as the log has it. */
  #said = "";

  constructor(options: WitnessKeeperOptions) {
    this.#options = options;
  }

  /** This server leads from now on. */
  led(): void {
    const { address, server, log } = this.#options;
    const known = server.group.servers.find(({ witness }) => witness === true);
    if (address === null && known !== undefined)
      log(
        "error",
        `the group has the witness ${known.address}, but this server has no such setting and cannot call it: give it the same "witness" as the other server`,
      );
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
      this.#look(address)
        .then(
          () => (this.#said = ""),
          (error: unknown) => {
            const text = String(error);
            if (text !== this.#said && server.leading)
              log("warn", "the witness cannot be taken in yet, will retry", { address, error });
            this.#said = text;
          },
        )
        .finally(() => this.#later(address, LOOK_MS));
    });
  }

  async #look(address: string): Promise<void> {
    const { group } = this.#options.server;
    const { servers } = group;
    const known = servers.find(({ witness }) => witness === true);
    if (known === undefined) {
      // A group that is being changed, or of another size, has no use for one.
      const isPair = servers.length === 2 && servers.every(({ voter }) => voter);
      if (!isPair) return;
      const id = await this.#enlist(address);
      this.#options.log("info", "adding the witness to the group", { id, address });
      await group.change({ kind: "add", id, address, witness: true });
      return;
    }
    const isFine = group.health.servers.some(({ id, healthy }) => id === known.id && healthy);
    if (isFine && known.address === address) return;
    const id = await this.#enlist(address);
    if (id === known.id && known.address === address) return;
    this.#options.log("warn", "the witness is another one: removing the one before", { id: known.id, by: id });
    if (id === known.id) await group.change({ kind: "add", id, address });
    else await group.change({ kind: "remove", id: known.id });
  }

  async #enlist(address: string): Promise<string> {
    const { client, cluster } = this.#options;
    const order: WitnessOrder = { type: "enlist", cluster: cluster.value };
    const answer = await client.call({ id: "", address }, WITNESS_PATH, encode(order), TIMEOUT_MS);
    return (decode(answer) as { id: string }).id;
  }
}
