// The members of the large benchmarks: client agents with the names, addresses and tags of a real fleet.
import { CLUSTER_TAG } from "../../src/agent/pool/cluster-id.ts";
import { MEMBER_VERSIONS, memberTags } from "../../src/agent/pool/member-tags.ts";
import type { MemberRecord } from "../../src/gossip/types.ts";
import { toUserMap } from "../../src/util/user-map.ts";
import { testConfig } from "../../test/support/agent.ts";

/** Added to each encoded message: the pool's header (6), a seal (85) and HTTP's headers (about 130). Not TCP and IP. */
export const ENVELOPE_BYTES = 220;

const TAGS = memberTags({ ...testConfig({ flags: ["-dev"] }), server: false });

/** Member number `at`. Without `cluster`, it has not learned its cluster's id yet. */
export function fleetRecord(at: number, cluster?: string): MemberRecord {
  const id = `${at.toString(16).padStart(8, "0")}-7d1c-4b0e-9a55-0c6f3e2a91b4`;
  const tags = toUserMap(Object.entries({ ...TAGS, id, ...(cluster === undefined ? {} : { [CLUSTER_TAG]: cluster }) }));
  const address = `10.20.${at >> 8}.${at & 255}:8301`;
  return { name: `app-node-${String(at).padStart(5, "0")}`, address, hub: null, tags, versions: MEMBER_VERSIONS };
}
