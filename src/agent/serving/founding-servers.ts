// Records which other servers had an empty log while this server's log was empty too. The record is written next to the
// log before it is reported to other servers, and deleted once the log has entries. A server that restarts during
// bootstrap can therefore tell that it lost no data. A server that lost its disk has no such record.
import type { Blobs } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";

const FILE = "founders";

/** The persisted ids of the other founding servers. */
export class Founders {
  readonly #files: Pick<Blobs, "read" | "write" | "delete">;
  #ids: ReadonlySet<string> = new Set();

  constructor(files: Pick<Blobs, "read" | "write" | "delete">) {
    this.#files = files;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  async load(): Promise<void> {
    const kept = await this.#files.read(FILE);
    if (kept !== null) this.#ids = new Set(text(kept).split("\n"));
  }

  /** Records servers that were seen empty while this one is empty. */
  async add(ids: readonly string[]): Promise<void> {
    if (ids.every((id) => this.#ids.has(id))) return;
    const all = new Set([...this.#ids, ...ids]);
    await this.#files.write(FILE, utf8([...all].join("\n")));
    this.#ids = all;
  }

  /** Deletes the record once the log has entries. From then on, an empty log means data loss. */
  async forget(): Promise<void> {
    if (this.#ids.size === 0) return;
    await this.#files.delete(FILE);
    this.#ids = new Set();
  }
}
