// The two files that a server keeps beside its log while its cluster forms. The getters show a change only once it is
// durable, so no hello can tell of something that a crash would undo.
//
// `founders` lists the servers that this one saw empty while it was empty too. Suppose that it restarts, still empty,
// and finds that they have formed a group with it as a voter. The file shows that it only missed the bootstrap. A
// server that has lost its disk has no such file, and must not take part (first-configuration.ts).
//
// `founding` holds this server's promise (bootstrap-rule.ts), and later the group's first configuration.
import type { Blobs } from "../../platform.ts";
import { isConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import { OperationalError } from "../../types/error.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { BootstrapPeer } from "./bootstrap-rule.ts";

const SEEN_EMPTY_FILE = "founders";
const PROMISE_FILE = "founding";

interface Stored {
  /** The promised peers, under their stored name. */
  readonly pledge: readonly BootstrapPeer[];
  readonly first: Configuration | null;
  readonly proposal: string;
}

function parseStored(bytes: Uint8Array): Stored {
  try {
    const { pledge, first, proposal } = JSON.parse(text(bytes)) as Stored;
    return {
      pledge: pledge.map(({ id, name }) => ({ id, name })),
      first: isConfiguration(first) ? first : null,
      proposal: typeof proposal === "string" ? proposal : "",
    };
  } catch {
    throw new OperationalError("refused", `raft/${PROMISE_FILE} in the data directory is damaged: delete it`);
  }
}

/** What a server stores while its group bootstraps. */
export class BootstrapState {
  readonly #files: Pick<Blobs, "read" | "write" | "delete">;
  #ids: ReadonlySet<string> = new Set();
  #stored: Stored = { pledge: [], first: null, proposal: "" };

  constructor(files: Pick<Blobs, "read" | "write" | "delete">) {
    this.#files = files;
  }

  /** The ids of the servers that were seen empty while this one was empty too. */
  get seenEmpty(): ReadonlySet<string> {
    return this.#ids;
  }

  /** The servers without which this one bootstraps no group, itself included. Empty until it has seen enough. */
  get promisedPeers(): readonly BootstrapPeer[] {
    return this.#stored.pledge;
  }

  /**
   * The configuration that this server bootstrapped with. A server that missed the bootstrap needs it even after the
   * log is compacted.
   */
  get first(): Configuration | null {
    return this.#stored.first;
  }

  /** The cluster ID that this server proposes with its promise, and later the one agreed on. "" if there is none. */
  get proposal(): string {
    return this.#stored.proposal;
  }

  promise(peers: readonly BootstrapPeer[], proposal: string): Promise<void> {
    return this.#save({ pledge: peers, proposal });
  }

  keepFirst(first: Configuration, proposal: string): Promise<void> {
    return this.#save({ first, proposal });
  }

  async #save(change: Partial<Stored>): Promise<void> {
    const next = { ...this.#stored, ...change };
    await this.#files.write(PROMISE_FILE, utf8(JSON.stringify(next)));
    this.#stored = next;
  }

  async load(): Promise<void> {
    const stored = await this.#files.read(PROMISE_FILE);
    if (stored !== null) this.#stored = parseStored(stored);
    const kept = await this.#files.read(SEEN_EMPTY_FILE);
    if (kept !== null) this.#ids = new Set(text(kept).split("\n"));
  }

  /** Records servers that were seen empty while this one is empty. */
  async add(ids: readonly string[]): Promise<void> {
    if (ids.every((id) => this.#ids.has(id))) return;
    const all = new Set([...this.#ids, ...ids]);
    await this.#files.write(SEEN_EMPTY_FILE, utf8([...all].join("\n")));
    this.#ids = all;
  }

  /** Call it once the log is durable. An empty log then means lost data, and no longer a missed bootstrap. */
  async forget(): Promise<void> {
    if (this.#ids.size > 0) await this.#files.delete(SEEN_EMPTY_FILE);
    this.#ids = new Set();
    if (this.promisedPeers.length > 0) await this.#save({ pledge: [] });
  }
}
