// What a runtime supplies to reach an object store. The platform names these, so they are not the feature's own.

/** AES-256-GCM with one key, as the platform's cipher provides it. */
export interface Aead {
  seal(nonce: Uint8Array, aad: Uint8Array, plain: Uint8Array, headBytes: number): Uint8Array | Promise<Uint8Array>;
  open(nonce: Uint8Array, aad: Uint8Array, sealed: Uint8Array): Uint8Array | null | Promise<Uint8Array | null>;
}

/** One key. Its id is stored in each object and reveals nothing about the key. */
export interface ArchiveKey {
  readonly id: string;
  readonly aead: Aead;
  /** The secret as the key file has it. */
  readonly line?: string;
}

/** Marks one of several objects that are asked for in the order of their use. It may wait for the ones before it. */
export interface Ahead {
  /** Resolves if the reader stops before it needs the object. The storage may then reject the request. */
  readonly unneeded: Promise<void>;
}

/** Named byte strings. Writes are atomic. Every method rejects with a readable message. */
export interface ObjectStorage {
  get(name: string, ahead?: Ahead): Promise<Uint8Array | null>;
  has(name: string): Promise<boolean>;
  set(name: string, bytes: Uint8Array): Promise<void>;
  /** Writes only if the name is free, and otherwise returns false. */
  create(name: string, bytes: Uint8Array): Promise<boolean>;
  /** Deletes in the given order, or all at once. Missing objects are no error. */
  delete(names: readonly string[]): Promise<void>;
  /**
   * Names what lies directly in a folder such as "dc1/runs/", in any order and without the folder's own name. The names
   * of folders end in a slash. The answer may be out of date. Null, or no such method, if the storage cannot list.
   */
  list?(folder: string): Promise<string[] | null>;
}

/** What a runtime supplies to reach an archive. */
export interface ArchiveAccess {
  readonly storage: ObjectStorage;
  /** Empty if the archive is not encrypted. */
  readonly keys: readonly ArchiveKey[];
  /** Without it, objects are written uncompressed. */
  readonly gzip?: Record<"compress" | "decompress", (bytes: Uint8Array) => Promise<Uint8Array>>;
  random(length: number): Uint8Array;
  /** How many bytes have arrived from the storage so far, including those of objects that are not whole yet. */
  readonly receivedBytes?: () => number;
}
