// Keeps a datacenter from losing its own ACLs and config entries by becoming a secondary.
//
// A secondary copies those records from its primary, and deletes any that the primary lacks. So if a datacenter that
// has run alone is given a primary, its first copy would wipe out its own policies. The guard compares the two first.
// If anything would be lost, replication waits until an operator has seen the list and confirmed it.
//
// The confirmation is only in memory, which is enough. After the first copy, both have the same records, so a later
// leader finds nothing to lose.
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
  /** On a host that sleeps, this remembers that nothing would be lost. It would otherwise compare at each wake-up. */
  readonly #times: StoredTimes | null;
  /** Copying may go on. */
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

  /** Lists what a copy of this primary would delete or replace. @throws OperationalError if it cannot be read. */
  async preview(primary: string): Promise<JoinPreview> {
    const { datacenter, server } = this.#host;
    const { enabled, enableTokenReplication } = this.#acl;
    const { state } = server;
    // Only a datacenter that has set up ACLs can have records of its own, and that creates the anonymous token.
    // A Worker may get its ACLs and its primary in one deploy, so with token replication it is compared in any case.
    const hasOwn = state.aclToken(ANONYMOUS_ACCESSOR_ID).value !== null || (state.isStored && enableTokenReplication);
    const acls = !enabled || !hasOwn ? "none" : enableTokenReplication ? "all" : "rules";
    const hasOwnEntries = this.#hasOwnEntries;
    const mayLose = (acls !== "none" || hasOwnEntries) && primary !== datacenter && !this.#isOpen;
    const loss = mayLose ? await lossOfJoin(this.#host, primary, acls, hasOwnEntries) : NO_LOSS;
    return { Datacenter: datacenter, PrimaryDatacenter: primary, ...loss };
  }

  /**
   * Whether config entries were written here that the primary never saw. If this was the first primary and another has
   * taken over, that one began with a copy of its entries, so they do not count.
   */
  get #hasOwnEntries(): boolean {
    const { datacenter, server } = this.#host;
    return server.state.hasOwnEntries && server.state.federation().value?.Primary?.Family !== datacenter;
  }

  /** @throws OperationalError unless copying may start. */
  async check({ Datacenter, Epoch }: Primary): Promise<void> {
    const { server } = this.#host;
    this.#isOpen ||= !this.#acl.enabled && !this.#hasOwnEntries;
    if (!this.#isOpen) await this.#open(Datacenter);
    // The first `replicate` clears the mark of own entries. Write one even if there is nothing to copy. Otherwise a
    // later leader that merely lags behind the primary would take the difference for a loss, and stop.
    if (server.state.hasOwnEntries)
      await server.write({ type: "replicate", epoch: Epoch, commands: [], primary: null }, `joined ${Datacenter}`);
  }

  async #open(primary: string): Promise<void> {
    // A remembered comparison holds only while neither side is replaced. Another primary of the same name needs another
    // replication token, and a Worker that has run alone meanwhile has a new anonymous token. So both are in the name.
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
