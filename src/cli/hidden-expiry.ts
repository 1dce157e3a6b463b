// Finds the expiring keys that an agent before 0.4.0 lists as permanent ones. Such an agent drops the deadline from
// /v1/kv, but passes it on unread in the results of a transaction.
import { ClientError, type ReadOptions, type Transport } from "../client/transport.ts";
import { errorMeans } from "../types/error-phrases.ts";
import { EXPIRY_LEVEL } from "../version.ts";
import { errorText } from "./error-text.ts";

const BATCH_KEYS = 64;
const BAD_REQUEST = 400;

interface StoredKey {
  Key: string;
  /** 0 if the key does not exist. */
  ModifyIndex: number;
  ExpiresAtMs?: number;
}

/** Checks the keys of one export. */
export class HiddenExpiry {
  /** Set if an expiring key may have passed as a permanent one. */
  warning: string | null = null;
  readonly #api: Transport;
  readonly #options: ReadOptions;
  #isNeeded: boolean | undefined;
  #hasFound = false;

  constructor(api: Transport, options: ReadOptions = {}) {
    this.#api = api;
    this.#options = options;
  }

  /** Returns those of the keys that expire, although the agent listed them without a deadline. */
  async among(keys: readonly string[]): Promise<Set<string>> {
    // Reads of the past have no expiring keys.
    if (keys.length === 0 || this.#options.at !== undefined) return new Set();
    const expiring: string[] = [];
    const gone: string[] = [];
    try {
      this.#isNeeded ??= await this.#isOldAgent(keys[0]!);
      for (let at = 0; this.#isNeeded && at < keys.length; at += BATCH_KEYS)
        for (const { Key, ModifyIndex, ExpiresAtMs } of await this.#read(keys.slice(at, at + BATCH_KEYS))) {
          if (ExpiresAtMs !== undefined) expiring.push(Key);
          else if (ModifyIndex === 0) gone.push(Key);
        }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#isNeeded = false;
      this.#doubt(errorText(error));
    }
    this.#hasFound ||= expiring.length > 0;
    // Among expiring keys, one that has just gone has probably expired. Elsewhere the export stays that of one moment.
    if (this.#hasFound) return new Set([...expiring, ...gone]);
    if (gone.length > 0) this.#doubt("some were deleted in the meantime");
    return new Set();
  }

  #doubt(why: string): void {
    this.warning = `Could not check all keys for a TTL (${why}). An agent older than 0.4.0 lists expiring keys as permanent ones.`;
  }

  async #isOldAgent(key: string): Promise<boolean> {
    try {
      const { value } = await this.#api.read<{ Member?: { Tags?: Record<string, string> } }>("agent/self");
      const { build = "", levels = "1" } = value?.Member?.Tags ?? {};
      return build.includes("proconsul") && Number(levels.split("-").at(-1)) < EXPIRY_LEVEL;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
    // The token may read only keys. A TTL in a read is refused, but only an old agent calls the field unknown.
    try {
      await this.#read([key], { TTL: "1s" });
      return true;
    } catch (error) {
      if (error instanceof ClientError && error.status === BAD_REQUEST) return errorMeans(error, "field-unknown");
      throw error;
    }
  }

  async #read(keys: readonly string[], more: object = {}): Promise<StoredKey[]> {
    const body = JSON.stringify(keys.map((Key) => ({ KV: { Verb: "get-or-empty", Key, ...more } })));
    const { text } = await this.#api.ask({ method: "PUT", path: "txn", body, options: this.#options });
    return (JSON.parse(text) as { Results: { KV: StoredKey }[] | null }).Results?.map(({ KV }) => KV) ?? [];
  }
}
