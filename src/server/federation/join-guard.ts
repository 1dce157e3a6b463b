// Holds back replication in a secondary that has ACLs or config entries of its own, until an operator has seen what it
// would delete. The confirmation is not stored. After the first copy, the two have ACL records in common, and the
// entries no longer count as its own.
import { ANONYMOUS_ACCESSOR_ID } from "../../acl/builtin.ts";
import type { AclConfig } from "../../config/config-types.ts";
import type { StoredTimes } from "../../host/stored-times.ts";
import { OperationalError } from "../../types/error.ts";
import { FOLLOW_COMMAND, type JoinPreview } from "../../types/join-preview.ts";
import type { Primary } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import { crc32c } from "../../util/crc32c.ts";
import type { StoringHost } from "./datacenter-link.ts";
import { lossOfJoin, NO_LOSS } from "./join-loss.ts";

type Settings = Pick<AclConfig, "enabled" | "enableTokenReplication">;

/** The guard of one server. */
export class JoinGuard {
  readonly #host: StoringHost;
  readonly #acl: Settings;
  /** A Worker would otherwise compare the two datacenters after every sleep. */
  readonly #times: StoredTimes | null;
  #isOpen = false;
  #hasRefused = false;

  constructor(host: StoringHost, acl: Settings, times: StoredTimes | null) {
    this.#times = times;
    this.#host = host;
    this.#acl = acl;
  }

  /** Whether replication waits for an operator. */
  get isHolding(): boolean {
    return this.#hasRefused && !this.#isOpen;
  }

  /** @throws OperationalError if the primary cannot be read. */
  async preview(primary: string): Promise<JoinPreview> {
    const { datacenter, server } = this.#host;
    const { enabled, enableTokenReplication } = this.#acl;
    const { state } = server;
    // A datacenter that has been a primary has the anonymous token. A Worker may get its ACLs and its primary at once.
    const hasOwn = state.aclToken(ANONYMOUS_ACCESSOR_ID).value !== null || (state.isStored && enableTokenReplication);
    const acls = !enabled || !hasOwn ? "none" : enableTokenReplication ? "all" : "rules";
    const hasOwnEntries = this.#hasOwnEntries;
    const mayLose = (acls !== "none" || hasOwnEntries) && primary !== datacenter && !this.#isOpen;
    const loss = mayLose ? await lossOfJoin(this.#host, primary, acls, hasOwnEntries) : NO_LOSS;
    return { Datacenter: datacenter, PrimaryDatacenter: primary, ...loss };
  }

  /** The entries of the first primary are those that the others have copied. */
  get #hasOwnEntries(): boolean {
    const { datacenter, server } = this.#host;
    return server.state.hasOwnEntries && server.state.federation().value?.Primary?.Family !== datacenter;
  }

  /** @throws OperationalError unless copying may start. */
  async check({ Datacenter, Epoch }: Primary): Promise<void> {
    const { server } = this.#host;
    this.#isOpen ||= !this.#acl.enabled && !this.#hasOwnEntries;
    if (!this.#isOpen) await this.#open(Datacenter);
    // Even if there is nothing to copy, so that no later leader mistakes lag for entries of its own.
    if (server.state.hasOwnEntries)
      await server.write({ type: "replicate", epoch: Epoch, commands: [], primary: null }, `joined ${Datacenter}`);
  }

  async #open(primary: string): Promise<void> {
    // Another token may belong to another primary of the same name. A Worker that has left has a new anonymous token.
    const origin = this.#host.server.state.aclToken(ANONYMOUS_ACCESSOR_ID).value?.CreateTime;
    const joined = `joined ${primary} ${origin} ${crc32c(utf8(this.#host.replicationToken(primary)))}`;
    this.#isOpen = (this.#times?.get(joined) ?? null) !== null;
    if (this.#isOpen) return;
    const { Datacenter, LostCount } = await this.preview(primary);
    if (LostCount === 0 && !this.#isOpen) this.#times?.set(joined, this.#host.platform.now());
    this.#isOpen ||= LostCount === 0;
    this.#hasRefused = LostCount > 0;
    if (!this.#isOpen)
      throw new OperationalError(
        "conflict",
        `run "${FOLLOW_COMMAND}": ${Datacenter} has ACLs or config entries of its own, and a copy of ${primary} would delete or replace ${LostCount} of its records`,
        { subcode: "awaits-follow" },
      );
  }

  /** Lets copying start. @throws OperationalError if `digest` is not that of the present preview. */
  async confirm(primary: string, digest: string): Promise<JoinPreview> {
    const preview = await this.preview(primary);
    if (preview.LostCount === 0) return preview;
    if (preview.Digest !== digest)
      throw new OperationalError(
        "conflict",
        "The records that would be lost have changed since the preview: review it again",
      );
    this.#isOpen = true;
    this.#host.log("warn", "an operator has agreed to lose records to the primary", {
      primary,
      records: preview.LostCount,
    });
    return preview;
  }
}
