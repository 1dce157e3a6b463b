// Many healthy members for the price of one. They share one machine's table, answer at once and never call.
import { Gossip } from "../../src/gossip/gossip.ts";
import type { GossipAnswer, MemberRecord, MemberRow, Request } from "../../src/gossip/types.ts";
import { optionsOf } from "./network.ts";

export class ScriptedMembers {
  readonly gossip: Gossip;

  constructor(records: readonly MemberRecord[]) {
    const { name, address, tags } = records[0]!;
    this.gossip = new Gossip(optionsOf(name, { address, tags }));
    this.gossip.step(0, { type: "start" });
    const members = records.map((member): MemberRow => ({
      member,
      incarnation: 1,
      state: "alive",
      leaving: false,
      time: 0,
    }));
    this.answer({ type: "push-pull", from: name, join: false, state: { members, time: 0, eventTime: 0, events: [] } });
  }

  /** The answer of the member that the request is for. It passes no updates on. */
  answer(request: Request): GossipAnswer {
    const { name } = this.gossip;
    const message = "target" in request ? { ...request, target: name } : request;
    const effects = this.gossip.step(0, { type: "request", id: 0, from: "127.0.0.1", message });
    const answer = effects.find((effect) => effect.type === "respond")!.message;
    if (answer.type === "refused") return answer;
    const from = "target" in request ? request.target : name;
    return answer.type === "ack" ? { ...answer, from, updates: [] } : { ...answer, from };
  }
}
