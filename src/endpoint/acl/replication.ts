// What a secondary reads from the primary to replicate ACLs, and the status of that replication. These answers are
// never filtered or redacted: a token gets all of an answer or is refused.
import { GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import { type Need, toRead, toWrite } from "../../acl/rights.ts";
import {
  type AclPage,
  aclPages,
  type AclRange,
  type AclRangeDigest,
  REPLICATED_ACL_TABLES,
} from "../../state/acl/ranges.ts";
import type { StateStore } from "../../state/store.ts";
import { refused } from "../../types/error.ts";
import { type CommandEndpoint, noToken, type QueryEndpoint } from "../endpoint.ts";
import type { LinkStatus } from "../federation-view.ts";
import { aclQuery } from "./endpoint.ts";

const needs = (hasSecrets: boolean): Need[] => [hasSecrets ? toWrite("acl") : toRead("acl")];

/** The digests of all policies and roles, and on request of the global tokens. */
export const aclDigestList: QueryEndpoint<{ withTokens: boolean }, AclRangeDigest[]> = {
  ...aclQuery("acl.digests", { route: "/v1/acl/tokens" }, (state, { withTokens }: { withTokens: boolean }) =>
    initialized(state).aclDigests(withTokens),
  ),
  needs: ({ withTokens }) => needs(withTokens),
};

/** The first page of the rows in a range. */
export const aclPageGet: QueryEndpoint<AclRange, AclPage> = {
  ...aclQuery("acl.page", { route: "/v1/acl/tokens" }, (state, range: AclRange) => {
    if (!REPLICATED_ACL_TABLES.includes(range.table)) throw refused("this table is not replicated");
    return { value: aclPages(range, initialized(state).aclRange(range))[0]!, index: state.lastIndex, topics: [] };
  }),
  needs: ({ table }) => needs(table === "aclTokens"),
  key: () => null,
};

/** Refuses to answer until the built-in records exist. An empty answer would make a secondary delete its records. */
function initialized(state: StateStore): StateStore {
  if (state.aclPolicy(GLOBAL_MANAGEMENT_ID).value === null)
    throw refused("the primary datacenter has not set up its ACLs yet");
  return state;
}

/** The status of ACL replication on this datacenter's leader. In the primary, `link` is null. */
export const aclReplicationStatus: CommandEndpoint<null, { link: LinkStatus | null; withTokens: boolean }> = {
  kind: "command",
  name: "acl.replication",
  gateway: { route: "/v1/acl/replication", isWrite: false },
  acl: {},
  needs: noToken,
  prepare: ({ federation, acl }) => ({
    answer: { link: federation.status.links.find(({ kind }) => kind === "acl") ?? null, withTokens: acl.hasTokens },
  }),
};
