// With whom this server is to form a new group: whom it saw empty while it held nothing itself. That is on its disk, beside the log,
// before it says so to anybody, and until the log holds something. So a server that is restarted while its group begins without
// it knows that it has forgotten nothing and only missed the moment; one whose disk was lost has no such record.
import type { Blobs } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";

const FILE = "founders";

/** The ids of the others, as far as they are on the disk. */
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

  /** These are empty, as this server is. */
  async add(ids: readonly string[]): Promise<void> {
    if (ids.every((id) => this.#ids.has(id))) return;
    const all = new Set([...this.#ids, ...ids]);
    await this.#files.write(FILE, utf8([...all].join("\n")));
    this.#ids = all;
  }

  /** The log holds something: what is lost from now on is lost. */
  async forget(): Promise<void> {
    if (this.#ids.size === 0) return;
    await this.#files.delete(FILE);
    this.#ids = new Set();
  }
}
