// Reads and writes the objects of one datacenter's archive. An object is a magic number, an envelope and a SHA-256
// checksum. Its header is readable without a key. Both the checksum and the encryption also cover the object's name.
import { sha256 } from "@noble/hashes/sha2.js";
import { decode, encode } from "../../../codec/value.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Ahead, ArchiveAccess } from "../../../types/object-storage.ts";
import { concat, equal, utf8 } from "../../../util/bytes.ts";
import { ArchiveDamaged } from "./format.ts";

/** What `ObjectStorage.list` returns, for a storage that has only whole names. */
export function childrenOf(folder: string, names: Iterable<string>): string[] {
  const children = new Set<string>();
  for (const name of names)
    if (name.startsWith(folder))
      children.add(name.slice(folder.length, name.indexOf("/", folder.length) + 1 || undefined));
  return [...children];
}

/** An object that is ready to be written. */
export interface PackedObject {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly digest: string;
}

/** An object whose checksum is right. */
export interface Unpacked<Header> {
  readonly header: Header;
  readonly digest: string;
  readonly size: number;
  readonly keyId: string;
  /** Decrypts the body, which also authenticates the header. @throws OperationalError */
  items(): Promise<Uint8Array[]>;
}

type Envelope = [header: Uint8Array, isCompressed: boolean, keyId: string, nonce: Uint8Array, body: Uint8Array];

/** Ends with the version of the format. */
const MAGIC = utf8("PCAR1");
const CHECKSUM_BYTES = 32;
const NONCE_BYTES = 12;

/** The archive of one datacenter. */
export class Archive {
  readonly datacenter: string;
  readonly #access: ArchiveAccess;

  constructor(access: ArchiveAccess, datacenter: string) {
    this.#access = access;
    this.datacenter = datacenter;
  }

  /** The id of the key that encrypts, or "". */
  get keyId(): string {
    return this.#access.keys[0]?.id ?? "";
  }

  /** A reader with keys refuses unencrypted objects, because anybody with access to the storage could write them. */
  canOpen(keyId: string): boolean {
    return keyId === this.keyId || this.#access.keys.some(({ id }) => id === keyId);
  }

  newId(): string {
    return this.#access.random(6).toHex();
  }

  async pack(name: string, header: unknown, items: readonly Uint8Array[] = []): Promise<PackedObject> {
    const { gzip, keys, random } = this.#access;
    const [key] = keys;
    const path = this.#path(name);
    const head = encode(header);
    const isCompressed = gzip !== undefined && items.length > 0;
    const plain = isCompressed ? await gzip.compress(encode(items)) : encode(items);
    const nonce = random(key === undefined ? 0 : NONCE_BYTES);
    const body = key === undefined ? plain : await key.aead.seal(nonce, aadOf(path, isCompressed, head), plain, 0);
    const content = concat([MAGIC, encode([head, isCompressed, this.keyId, nonce, body] satisfies Envelope)]);
    const checksum = checksumOf(path, content);
    return { name, bytes: concat([content, checksum]), digest: checksum.toHex() };
  }

  /** Returns null if the object does not exist. @throws ArchiveDamaged */
  async read<Header>(name: string, ahead?: Ahead): Promise<Unpacked<Header> | null> {
    const path = this.#path(name);
    const bytes = await this.#access.storage.get(path, ahead);
    if (bytes === null) return null;
    const content = bytes.subarray(0, -CHECKSUM_BYTES);
    const checksum = bytes.subarray(-CHECKSUM_BYTES);
    if (!equal(checksumOf(path, content), checksum)) throw new ArchiveDamaged(name, "has a wrong checksum");
    if (!equal(content.subarray(0, MAGIC.length), MAGIC))
      throw new OperationalError(
        "unsupported",
        `${name} was written by a newer version of Proconsul: use that version`,
      );
    const envelope = decode(content.subarray(MAGIC.length), { views: true }) as Envelope;
    const [head, , keyId] = envelope;
    const header = decode(head, { ordinary: true }) as Header;
    return { header, digest: checksum.toHex(), size: bytes.length, keyId, items: () => this.#open(name, envelope) };
  }

  /** Reads an object that must exist. @throws ArchiveDamaged */
  async require<Header>(name: string, ahead?: Ahead): Promise<Unpacked<Header>> {
    const object = await this.read<Header>(name, ahead);
    if (object === null) throw new ArchiveDamaged(name, "is missing");
    return object;
  }

  has(name: string): Promise<boolean> {
    return this.#access.storage.has(this.#path(name));
  }

  /** See `ObjectStorage.list`. */
  async list(folder: string): Promise<string[] | null> {
    return (await this.#access.storage.list?.(this.#path(folder))) ?? null;
  }

  /** Writes an object unless a different one has its name. It may be repeated after a failure. */
  async create({ name, bytes }: PackedObject): Promise<boolean> {
    const { storage } = this.#access;
    if (await storage.create(this.#path(name), bytes)) return true;
    const found = await storage.get(this.#path(name));
    if (found === null) throw notReturned(name);
    return equal(found, bytes);
  }

  /** Replaces an object that has only a header. */
  async set(name: string, header: unknown): Promise<void> {
    await this.#access.storage.set(this.#path(name), (await this.pack(name, header)).bytes);
  }

  delete(names: readonly string[]): Promise<void> {
    return this.#access.storage.delete(names.map((name) => this.#path(name)));
  }

  #path(name: string): string {
    return `${this.datacenter}/${name}`;
  }

  async #open(name: string, [head, isCompressed, keyId, nonce, body]: Envelope): Promise<Uint8Array[]> {
    const { keys, gzip } = this.#access;
    if (!this.canOpen(keyId)) throw wrongKey(name, keyId);
    const key = keys.find(({ id }) => id === keyId);
    const opened = key ? await key.aead.open(nonce, aadOf(this.#path(name), isCompressed, head), body) : body;
    if (opened === null) throw new ArchiveDamaged(name, "was altered after it was encrypted");
    const plain = isCompressed ? await gzip?.decompress(opened) : opened;
    if (plain === undefined) throw new OperationalError("unsupported", `this runtime cannot decompress ${name}`);
    return decode(plain, { views: true }) as Uint8Array[];
  }
}

/** The error for an object that was written but cannot be read yet. */
export const notReturned = (name: string): OperationalError =>
  new OperationalError("storage-failed", `the storage accepted ${name} but does not return it`);

/** The error for an object that the reader's keys do not open. */
export function wrongKey(what: string, keyId: string): OperationalError {
  const flaw =
    keyId === ""
      ? "is not encrypted: if it was written before you set a key, read it without -key-file"
      : `is encrypted with key ${keyId}: pass a -key-file that has this key`;
  return new OperationalError("refused", `${what} ${flaw}`);
}

const aadOf = (path: string, isCompressed: boolean, head: Uint8Array): Uint8Array =>
  concat([MAGIC, utf8(`${path}\n${isCompressed}\n`), head]);

const checksumOf = (path: string, content: Uint8Array): Uint8Array =>
  sha256
    .create()
    .update(utf8(`${path}\n`))
    .update(content)
    .digest();
