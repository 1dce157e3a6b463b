// Servers that the pool no longer lists as such: they left and were pruned, or they have returned as client agents.
// Autopilot must still see that they have left, or they keep their votes.
import type { MemberEventKind, MemberView } from "../../gossip/types.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { isServer } from "../pool/member-tags.ts";

/** One server's record of them. */
export class FormerServers {
  readonly #lan: LanPools;
  readonly #group: () => readonly Peer[];
  /** The node IDs of the pool's servers, by name. One may return as a client agent with another ID. */
  readonly #ids = new Map<string, string>();
  /** By node ID. */
  readonly #left = new Map<string, MemberView>();

  /** @param group the servers of the Raft configuration */
  constructor(lan: LanPools, group: () => readonly Peer[]) {
    this.#lan = lan;
    this.#group = group;
  }

  memberChanged(event: MemberEventKind, view: MemberView): void {
    const { name, status, tags } = view;
    if (isServer(tags) && event !== "reap") {
      this.#ids.set(name, tags.id ?? "");
      this.#left.delete(tags.id ?? "");
      return;
    }
    const id = this.#ids.get(name);
    this.#ids.delete(name);
    if (id === undefined || (event === "reap" && status !== "left")) return;
    for (const each of this.#left.keys()) if (!this.#group().some((one) => one.id === each)) this.#left.delete(each);
    this.#left.set(id, view);
  }

  /** Call it for an ID that no server of the pool has. Null if nothing shows that it has left. */
  withId(id: string): MemberView | null {
    const view = this.#left.get(id) ?? this.#lan.gossip?.status.tagged("id", id).find(({ tags }) => !isServer(tags));
    return view === undefined ? null : { ...view, status: "left" };
  }
}
