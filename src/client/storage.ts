// A replica's second-level cache, from which a new process, page or isolate loads the last known answer. It stores
// bytes under names that need no escaping in any backend. Storage failures are ignored.
import type { Uint64 } from "../types/records.ts";
import { parseJson, stringifyJson } from "./json.ts";

/** Create one with `fromUnstorage` or `fromIdb`, or write your own. Names use only letters, digits and hyphens. */
export interface ClientStorage {
  /** Returns null or undefined if the name is not found. */
  get(name: string): Promise<Uint8Array | null | undefined>;
  set(name: string, value: Uint8Array): Promise<void>;
}

/** A stored answer. */
export interface KeptAnswer {
  /** When a server last confirmed the answer, in milliseconds since the epoch. */
  at: number;
  index: Uint64;
  /** The answer's JSON. */
  wire: unknown;
}

/** The storage slot for one answer. */
export interface Kept {
  /** Returns null if the slot is empty or unreadable, or holds the answer to another question. */
  read(): Promise<KeptAnswer | null>;
  write(answer: KeptAnswer): Promise<unknown>;
}

/**
 * Returns the storage slot for `question`. The token (`secret`) is hashed into the slot's name. `attempt` runs a
 * storage operation and returns null if it fails or times out.
 */
export function kept(
  storage: ClientStorage,
  question: string,
  secret: string,
  attempt: <T>(task: () => Promise<T>) => Promise<T | null>,
): Kept {
  const name = `proconsul-${hash(`${question}\n${secret}`)}`;
  return {
    read: () =>
      attempt(async () => {
        const bytes = await storage.get(name);
        const answer = bytes ? (parseJson(new TextDecoder().decode(bytes)) as KeptAnswer & { of: string }) : null;
        return answer?.of === question ? answer : null;
      }),
    write: (answer) =>
      attempt(() => storage.set(name, new TextEncoder().encode(stringifyJson({ of: question, ...answer })))),
  };
}

/** 64-bit FNV-1a, for names. It is not cryptographic, but is too short to recover a token from. */
function hash(text: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(text)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash.toString(16);
}
