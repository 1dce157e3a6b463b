// A gossip call that tells an agent in dc1 of many members that do not exist.
import { requestHead } from "../../src/agent/pool/datacenter-label.ts";
import { MEMBER_VERSIONS } from "../../src/agent/pool/member-tags.ts";
import { encodeRequest } from "../../src/codec/gossip-message.ts";
import type { MemberRow } from "../../src/gossip/types.ts";
import { concat } from "../../src/util/bytes.ts";
import { toUserMap } from "../../src/util/user-map.ts";

export const LAN_PATH = "/gossip/1/lan";

/** The body of the call, which is about as large as the pool's state. */
export function joinOfMany(
  count: number,
  addressOf: (at: number) => string,
  newId: () => string,
): Uint8Array<ArrayBuffer> {
  const members = Array.from({ length: count }, (_, at): MemberRow => {
    const tags = toUserMap(Object.entries({ role: "node", dc: "dc1", segment: "", id: newId(), levels: "1-6" }));
    const member = { name: `worker-${newId()}`, address: addressOf(at), hub: null, tags, versions: MEMBER_VERSIONS };
    return { member, incarnation: 1, state: "alive", leaving: false, time: 0 };
  });
  const state = { members, time: 1, eventTime: 1, events: [] };
  const message = encodeRequest({ type: "push-pull", from: members[0]!.member.name, join: true, state });
  return concat([requestHead({ kind: "lan", datacenter: "dc1" }), message]);
}
