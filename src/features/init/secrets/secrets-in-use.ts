// Compares the secrets that agents were started with to the current ones, for `doctor`.
import type { Agent } from "../../../agent/agent.ts";
import { isReadReplica, isServer } from "../../../agent/pool/member-tags.ts";
import type { SecretsFacts } from "../../../doctor/facts.ts";
import { type DatacenterKeys, digestOfSecret, secretsOf } from "./secret.ts";
import { SECRET_TAG } from "./variables.ts";

/** Undefined if no running agent has a secret. */
export function secretsInUse({ lan }: Agent, keys: DatacenterKeys): SecretsFacts | undefined {
  const members = lan.pool.members.filter(({ status, tags }) => status === "alive" && tags[SECRET_TAG] !== undefined);
  if (members.length === 0) return undefined;
  const current = Object.values(secretsOf(keys, "")).map(digestOfSecret);
  const Servers = lan.serverMembers.filter(({ status, tags }) => status === "alive" && !isReadReplica(tags)).length;
  const expectsTooFew = members.filter(({ tags }) => isServer(tags) && Number(tags.expect ?? Servers) < Servers);
  return {
    Outdated: members.filter(({ tags }) => !current.includes(tags[SECRET_TAG] as string)).map(({ name }) => name),
    ExpectTooFew: expectsTooFew.map(({ name }) => name),
    Servers,
  };
}
