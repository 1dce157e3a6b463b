// A replica's second-level cache, from which a new process, page or isolate loads the last known answer. It stores
// bytes under names that need no escaping in any backend.
import type { Uint64 } from "../../types/records.ts";
import { parseJson, stringifyJson } from "../json.ts";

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

/** The storage slot for one answer. Both methods reject if the storage fails. */
export interface AnswerSlot {
  /** Returns null if the slot is empty, or holds the answer to another question. */
  readonly read: () => Promise<KeptAnswer | null>;
  readonly write: (answer: KeptAnswer) => Promise<void>;
}

/** Returns the storage slot for `question`. The token (`secret`) is hashed into the slot's name. */
export function kept(storage: ClientStorage, question: string, secret: string): AnswerSlot {
  const name = `proconsul-${hash(`${question}\n${secret}`)}`;
  return {
    async read() {
      const bytes = await storage.get(name);
      const answer = bytes && (parseJson(new TextDecoder().decode(bytes)) as KeptAnswer & { of: string });
      return answer?.of === question ? answer : null;
    },
    write: (answer) => storage.set(name, new TextEncoder().encode(stringifyJson({ of: question, ...answer }))),
  };
}

/** 64-bit FNV-1a, for names. It is not cryptographic, but is too short to recover a token from. */
function hash(text: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(text)) hash = ((hash ^ BigInt(byte)) * 0x100000001b3n) % 2n ** 64n;
  return hash.toString(16);
}
