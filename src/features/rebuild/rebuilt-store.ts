// Turns a backup into the first snapshot of a new group. The agent starts from it, so it never has an empty store.
import { tokenHash } from "../../acl/hash.ts";
import { managementToken } from "../../acl/new-token.ts";
import type { ServerSeed } from "../../cli/io.ts";
import { groupOfOne } from "../../agent/serving/dev-bootstrap.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import { nameOf } from "../../server/snapshots/snapshot-file-names.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import { FLOOR_FORMAT } from "../../version.ts";
import { quote } from "../../util/quote.ts";
import { stateToRestore } from "../backup/archive/state-for-restore.ts";
import type { SigningHost } from "../init/keys/agent-ca.ts";
import { newToken } from "../init/tokens/machine-tokens.ts";
import { workerTokens } from "../invited-worker/known-workers.ts";
import type { RecoveryFileContents } from "../init/keys/recovery-file.ts";

/** What a datacenter is rebuilt from. */
export interface Rebuild {
  readonly recovery: RecoveryFileContents;
  /** The fingerprint of the recovery file as it was saved, even if flags such as `-from` have changed `recovery`. */
  readonly fingerprint: string;
  readonly store: StateStore;
  /** New writes get indexes above this. */
  readonly index: number;
  /** Whether the archive has grown since it was read. It waits until a running leader would have written again. */
  readonly isStillWritten?: () => Promise<boolean>;
  /** It makes a copy, which does not replace the original. */
  readonly isRehearsal?: boolean;
}

/** The new server's data, and the secrets of its new tokens. */
export interface Rebuilt {
  readonly seed: ServerSeed;
  readonly tokens: Readonly<Record<"agent" | "dns", string>>;
  readonly management: string;
  /** The node IDs of the backup's servers. */
  readonly replaces: readonly string[];
}

/** It changes `store`. @throws OperationalError if the server's name belongs to another node. */
export function rebuiltStore(
  { recovery, fingerprint, store, index, isRehearsal }: Rebuild,
  config: AgentConfig,
  host: SigningHost,
): Rebuilt {
  const { datacenter, primaryDatacenter, savedMs } = recovery;
  const apply = (command: Command): void => {
    const { result } = store.apply(store.lastIndex + 1, command);
    if (!result.ok) throw new OperationalError("refused", `Cannot rebuild from this backup: ${result.error.message}`);
  };
  // Without a timeline, the leader starts one of its own, and leaves the old one alone.
  store.restored(index, { ...store.lasting(), timeline: null, migration: null, writes: [] });
  apply({ type: "level.set", level: FLOOR_FORMAT });
  const servers = store.nodes().value.filter(({ Node }) => store.instance(Node, "consul") !== null);
  for (const { Node: node } of servers) apply({ type: "catalog.deregister", node, serviceId: "", checkId: "" });
  if (store.nodeNamed(config.nodeName) !== null)
    throw new OperationalError(
      "conflict",
      `The backup has a node ${quote(config.nodeName)} that was not a server: choose another name with -node`,
    );
  // The backup's invitations may have been used or deleted since it was made.
  for (const { ID: id } of store.invitations().value) apply({ type: "invitation.delete", id });
  if (isRehearsal) for (const { AccessorID: id } of workerTokens(store)) apply({ type: "acl.token-delete", id });
  else if (store.urlChecks().length > 0) apply({ type: "url.hand-over", cluster: "" });

  const holder = { node: config.nodeName, datacenter, origin: "init" };
  const agent = newToken("agent", holder, host);
  const dns = newToken("dns", holder, host);
  const global = managementToken({
    AccessorID: uuid(host.random(16)),
    SecretID: uuid(host.random(16)),
    Description: "Management token of a rebuild",
    CreateTime: host.wall(),
  });
  // A secondary would drop a global token that the primary does not have.
  const placed = { ...global, Local: datacenter !== primaryDatacenter };
  const management = { ...placed, Hash: tokenHash(placed) };
  for (const token of [agent, dns, management]) apply({ type: "acl.token-set", token, isNew: true });
  apply({ type: "setup.set-facts", saved: { savedMs, fingerprint } });

  // A new ID gives the group a new cluster id, by which agents refuse an old server that returns.
  const nodeId = uuid(host.random(16));
  const configuration = groupOfOne({ ...config, nodeId });
  const point = { index: store.lastIndex, term: 1, configuration, configurationIndex: store.lastIndex };
  const snapshot = stateToRestore(store.snapshot(), store.lastIndex, point);
  return {
    seed: { nodeId, term: point.term, name: nameOf(point), snapshot },
    tokens: { agent: agent.SecretID, dns: dns.SecretID },
    management: management.SecretID,
    replaces: servers.map(({ ID }) => ID).filter((id) => id !== ""),
  };
}
