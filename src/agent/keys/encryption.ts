// Holds the agent's gossip keys (`encrypt`) and seals calls in both directions (rpc/seal/seal.ts). As in Consul, the
// first configured key is saved to the data directory, and the saved keyring takes precedence from then on.
// https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/enable
import type { AgentConfig } from "../../config/config-types.ts";
import type { Peers, Platform, TlsConnection } from "../../platform.ts";
import { RefusalLog } from "../../rpc/seal/refusal-log.ts";
import { Seal } from "../../rpc/seal/seal.ts";
import { isSealed } from "../../rpc/seal/sealed-form.ts";
import {
  type CallHandler,
  noKeyHere,
  SealedDispatcher,
  type SealedOptions,
  SealedPeers,
} from "../../rpc/seal/sealed-peers.ts";
import { OperationalError } from "../../types/error.ts";
import { assert } from "../../util/assert.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { equal, text, utf8 } from "../../util/bytes.ts";
import type { Logger } from "../telemetry/logger.ts";
import { blobPath } from "../../host/blob-path.ts";

/** The keyring file, in Serf's format: a JSON array of base64 keys, primary key first. */
export const KEYRING_BLOB = "serf/local.keyring";
const KEY_BYTES: readonly number[] = [16, 24, 32];

/** Returns a key in canonical base64. @throws OperationalError `invalid-request` if it is not a valid key. */
export function checkedKey(given: string): string {
  try {
    const key = decodeBase64(given);
    if (KEY_BYTES.includes(key.length)) return key.toBase64();
  } catch {
    // Invalid base64 gets the same error.
  }
  throw new OperationalError(
    "invalid-request",
    "Invalid key: it must be 16, 24 or 32 bytes in base64 (keygen makes one)",
  );
}

/** Dependencies of `Encryption`. */
export interface EncryptionOptions {
  config: AgentConfig;
  platform: Platform;
  logger: Logger;
  /** Handles an incoming call after decryption. */
  handle: CallHandler;
}

/** The keys of one agent. `start` must finish before any call is made or handled. */
export class Encryption {
  /** The transport to other agents. Seals calls if there is a key and `encrypt_verify_outgoing` is on. */
  readonly peers: Peers;
  /** The transport for secrets. Seals calls even if `encrypt_verify_outgoing` is off. */
  readonly sealed: Peers;
  readonly #options: EncryptionOptions;
  /** Logs refused calls, both incoming and outgoing. */
  readonly refusals: RefusalLog;
  /** Why `keyring` may neither list nor change the keys now, or null. */
  closedBecause: string | null = null;
  #isStarted = false;
  #seal: Seal | null = null;
  #out: Peers;
  #sealedOut: Peers;
  /** Serialises keyring changes. */
  #changing: Promise<void> = Promise.resolve();
  #dispatcher: SealedDispatcher | null = null;

  constructor(options: EncryptionOptions) {
    this.#options = options;
    const { platform, logger } = options;
    this.#out = platform.peers;
    this.#sealedOut = platform.peers;
    this.refusals = new RefusalLog(
      () => platform.now(),
      (message, fields) => logger.warn(message, fields),
    );
    this.peers = {
      call: (...args) => {
        assert(this.#isStarted, "keys must be loaded before the first call");
        return this.#out.call(...args);
      },
    };
    this.sealed = { call: (...args) => this.#sealedOut.call(...args) };
  }

  /** Loads the keys. @throws OperationalError if they are invalid or the platform cannot encrypt. */
  async start(): Promise<void> {
    const { config, platform, handle } = this.#options;
    const keys = await this.#keys();
    if (keys.length > 0) {
      const { cipher } = platform;
      if (cipher === undefined)
        throw new OperationalError(
          "unsupported",
          "encrypt: this runtime's platform has no `cipher`, so nothing can be encrypted; use another runtime, or remove the key",
        );
      const source = { wall: () => platform.wall(), random: (length: number) => platform.random(length), cipher };
      this.#seal = new Seal({ keys, name: config.nodeName, platform: source });
      const options: SealedOptions = {
        seal: this.#seal,
        now: () => platform.now(),
        wall: () => platform.wall(),
        refusals: this.refusals,
      };
      this.#sealedOut = new SealedPeers(platform.peers, options);
      if (config.encryptVerifyOutgoing) this.#out = this.#sealedOut;
      this.#dispatcher = new SealedDispatcher(handle, options, !config.encryptVerifyIncoming);
    }
    this.#isStarted = true;
  }

  /** Handles a call from another agent. Never rejects. */
  peer(path: string, bytes: Uint8Array, from: string, connection?: TlsConnection): Promise<Uint8Array> {
    if (this.#dispatcher !== null) return this.#dispatcher.handle(path, bytes, from, connection);
    const refusal = noKeyHere(bytes);
    if (refusal === null) return this.#options.handle(path, bytes, from, false);
    this.refusals.note(
      from,
      "an encrypted call: the agent there has an `encrypt` key, and this one has none: give it the same key",
    );
    return refusal;
  }

  /** True if `peer` refuses every call that begins with these bytes, because the caller shares no key with us. */
  refuses(start: Uint8Array): boolean {
    if (isSealed(start)) return this.#seal?.hasKeyOf(start) !== true;
    return this.#seal !== null && this.#options.config.encryptVerifyIncoming;
  }

  /** True when there is a key. */
  get enabled(): boolean {
    return this.#seal !== null;
  }

  /** Calls refused so far, in both directions. */
  get refused(): number {
    return this.refusals.count;
  }

  /** The keys in base64, primary key first. Empty without encryption. */
  get keys(): readonly string[] {
    return this.#seal?.ring.map(({ bytes }) => bytes.toBase64()) ?? [];
  }

  /** Adds a key, so that calls sealed with it are accepted. @throws OperationalError */
  install(key: string): Promise<void> {
    return this.#change((keys) => (keys.includes(key) ? keys : [...keys, key]));
  }

  /** Makes this the primary key, which seals calls. @throws OperationalError `refused` if it is not installed. */
  use(key: string): Promise<void> {
    return this.#change((keys) => {
      if (!keys.includes(key)) throw new OperationalError("refused", "the key is not in the keyring: install it first");
      return [key, ...keys.filter((other) => other !== key)];
    });
  }

  /** Removes a key if it is installed. @throws OperationalError `refused` for the primary key. */
  remove(key: string): Promise<void> {
    return this.#change((keys) => {
      if (keys[0] === key)
        throw new OperationalError("refused", "cannot remove the primary key: switch to another key first");
      return keys.filter((other) => other !== key);
    });
  }

  #change(to: (keys: readonly string[]) => readonly string[]): Promise<void> {
    return this.setKeys((keys) => {
      if (this.closedBecause !== null) throw new OperationalError("refused", this.closedBecause);
      return to(keys);
    });
  }

  /**
   * Changes the keys, even while `closedBecause` is set. They are saved first, because the next start uses the file.
   * @throws OperationalError
   */
  setKeys(to: (keys: readonly string[]) => readonly string[]): Promise<void> {
    const { config, platform, logger } = this.#options;
    const change = this.#changing.then(async () => {
      const seal = this.#seal;
      if (seal === null) throw new OperationalError("refused", "the agent has no gossip encryption key (encrypt)");
      const keys = to(this.keys);
      if (keys.join() === this.keys.join()) return;
      if (!config.disableKeyringFile) await platform.blobs.write(KEYRING_BLOB, utf8(`${JSON.stringify(keys)}\n`));
      seal.setKeys(keys.map(decodeBase64));
      logger.info("the keyring was changed", { keys: keys.length });
    });
    this.#changing = change.catch(() => {});
    return change;
  }

  async #keys(): Promise<Uint8Array[]> {
    const { config, platform, logger } = this.#options;
    const given = config.encrypt === "" ? null : decodeBase64(config.encrypt);
    if (config.disableKeyringFile) return given === null ? [] : [given];
    // Without a cipher the start is refused, and a saved key would refuse every later one too.
    if (platform.cipher === undefined && given !== null) return [given];
    const file = await platform.blobs.read(KEYRING_BLOB);
    if (file !== null) {
      const path = blobPath(platform.blobs, KEYRING_BLOB);
      const keys = readKeyring(file, path);
      if (given !== null && !keys.some((key) => equal(key, given)))
        logger.warn("encrypt is not in the keyring of the data directory, whose keys are used instead", {
          file: path,
          advice: "if encrypt is the key that the other agents use now, delete this file and restart the agent",
        });
      return keys;
    }
    if (given === null) return [];
    await platform.blobs.write(KEYRING_BLOB, utf8(`${JSON.stringify([given.toBase64()])}\n`));
    return [given];
  }
}

/** Parses the keyring file. @throws OperationalError if it is invalid. */
function readKeyring(file: Uint8Array, path: string): Uint8Array[] {
  try {
    const names: unknown = JSON.parse(text(file));
    if (!Array.isArray(names) || names.length === 0) throw new Error("expected a non-empty list of keys");
    return names.map((name: unknown) => {
      if (typeof name !== "string") throw new Error("each key must be a base64 string");
      const key = decodeBase64(name);
      if (!KEY_BYTES.includes(key.length)) throw new Error("key size must be 16, 24 or 32 bytes");
      return key;
    });
  } catch (error) {
    throw new OperationalError(
      "invalid-request",
      `the keyring ${path} in the data directory is invalid: ${(error as Error).message}; fix it, or remove it to start over with the encrypt key`,
      { cause: error },
    );
  }
}
