// An archive in memory, and servers and commands that use it.
import { cipher } from "../../../runtimes/node/cipher.ts";
import type { BackupConfig } from "../../../src/config/backup.ts";
import { Archive, childrenOf } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { parseKeys } from "../../../src/features/backup/archive/key-file.ts";
import { proveNew } from "../../../src/features/backup/archive/proof.ts";
import { runsOf, survey } from "../../../src/features/backup/archive/list-contents.ts";
import type { ArchivePlace } from "../../../src/platform.ts";
import type { StateStore } from "../../../src/state/store.ts";
import type { ArchiveAccess, ObjectStorage } from "../../../src/types/object-storage.ts";
import { text } from "../../../src/util/bytes.ts";
import { Random } from "../../../src/util/random.ts";

export const KEY_A: string = new Uint8Array(32).fill(1).toBase64();
export const KEY_B: string = new Uint8Array(32).fill(2).toBase64();

export const BACKUP: BackupConfig = {
  to: "s3://bucket/path",
  everyMs: 100,
  snapshotEveryMs: 3_600_000,
  keepMs: 3_600_000,
  keyFile: "",
  allowsPlaintext: true,
  verifies: true,
  graceMs: 1000,
  waitingBytesMax: 1 << 26,
};

export class MemoryObjects implements ObjectStorage {
  readonly objects: Map<string, Uint8Array>;
  /** The text of the key file. */
  keys = "";
  canList = true;
  /** Runs before each request, and may delay or fail it. */
  before: (verb: string, name: string) => unknown = () => {};
  readonly #random = new Random(7);

  constructor(objects: Iterable<[string, Uint8Array]> = []) {
    this.objects = new Map(objects);
  }

  async get(name: string): Promise<Uint8Array | null> {
    await this.before("get", name);
    return this.objects.get(name) ?? null;
  }

  async has(name: string): Promise<boolean> {
    return (await this.get(name)) !== null;
  }

  async set(name: string, bytes: Uint8Array): Promise<void> {
    await this.before("set", name);
    this.objects.set(name, bytes);
  }

  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    await this.before("create", name);
    if (this.objects.has(name)) return false;
    this.objects.set(name, bytes);
    return true;
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.before("delete", name);
      this.objects.delete(name);
    }
  }

  async list(folder: string): Promise<string[] | null> {
    await this.before("list", folder);
    return this.canList ? childrenOf(folder, this.objects.keys()) : null;
  }

  names(pattern: RegExp): string[] {
    return [...this.objects.keys()].filter((name) => pattern.test(name));
  }

  /** Flips one bit of an object. A second call undoes it. */
  flip(name: string, bit = 100): void {
    const bytes = (this.objects.get(name) as Uint8Array).slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    this.objects.set(name, bytes);
  }

  access(keys: string = this.keys): ArchiveAccess {
    const random = (length: number) => Uint8Array.from({ length }, () => this.#random.next() & 0xff);
    return { storage: this, keys: keys === "" ? [] : parseKeys(keys, "keys", cipher), random };
  }

  archive(keys: string = this.keys): Archive {
    return new Archive(this.access(keys), "dc1");
  }

  /** What a platform gives a server. Its proofs run in this process. */
  place(wall: () => number): ArchivePlace {
    return {
      storage: this,
      readKeys: () => this.access().keys,
      prove: async (timeline) => {
        const archive = this.archive();
        await proveNew(archive, runsOf(await survey(archive), timeline), wall());
      },
    };
  }
}

/** The keys of a store, as "a=1 b=2". */
export function keysOf({ store }: { store: StateStore }): string {
  const entries = [...store.snapshot().records()].flatMap((row) => (row.table === "kv" ? [row.record] : []));
  return entries.map(({ Key, Value }) => `${Key}=${text(Value)}`).join(" ");
}
