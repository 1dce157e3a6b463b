// The rules by which a pool refuses a member: another datacenter, another cluster, a segment, a duplicate node ID or
// a version before 0.8.0.
import type { MergeRule } from "../../gossip/types.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";
import { OLDER_FORMAT_TAGS, olderMessage } from "./older-agents.ts";
import { CLUSTER_TAG } from "./cluster-id.ts";
import { DATACENTER_ADVICE } from "./datacenter-label.ts";

/** The tag that marks a server. */
export const SERVER_TAG = { tag: "role", value: "consul" } as const;

/** Stops two clusters with the same datacenter name from merging. */
const CLUSTER_RULE: MergeRule = {
  type: "agree",
  tag: CLUSTER_TAG,
  within: "dc",
  by: SERVER_TAG,
  message:
    "Member '{name}' is in a different cluster from '{other}', though both call their datacenter '{within}': rename one of the " +
    `datacenters or, to merge, stop each server whose data you give up, remove any -bootstrap, ${JOIN_AS_NEW}; on a client, ` +
    "correct the address that it joins (it forgets its old cluster when it has seen no server for two minutes)",
};

const VERSION_RULE: MergeRule = {
  type: "none-of",
  tag: "levels",
  values: OLDER_FORMAT_TAGS,
  message: olderMessage("Member '{name}'"),
};

/** The rules of the LAN pool. */
export function lanRules(datacenter: string): MergeRule[] {
  return [
    {
      type: "one-of",
      tag: "dc",
      values: [datacenter],
      message: `Member '{name}' part of wrong datacenter '{value}'; this one is '${datacenter}'. ${DATACENTER_ADVICE}`,
    },
    VERSION_RULE,
    CLUSTER_RULE,
    {
      type: "one-of",
      tag: "segment",
      values: [""],
      message: "Member '{name}' is in network segment '{value}'; segments are not supported",
    },
    { type: "unique", tag: "id", message: "Member '{name}' has conflicting node ID '{value}' with member '{other}'" },
  ];
}

/** The rules of the WAN pool. */
export const WAN_RULES: readonly MergeRule[] = [
  { type: "one-of", tag: "role", values: ["consul"], message: "Member '{name}' is not a server" },
  VERSION_RULE,
  CLUSTER_RULE,
];
