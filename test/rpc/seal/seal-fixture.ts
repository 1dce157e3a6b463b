// Agents that exchange sealed calls in one process. The test controls their clocks and can alter every message.
import { cipher as realCipher } from "../../../runtimes/node/cipher.ts";
import type { Cipher, Peers } from "../../../src/platform.ts";
import { RefusalLog } from "../../../src/rpc/seal/refusal-log.ts";
import { Seal } from "../../../src/rpc/seal/seal.ts";
import { SealedDispatcher, SealedPeers } from "../../../src/rpc/seal/sealed-peers.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";

export const START_MS: number = Date.UTC(2030, 0, 1);
export const KEY: Uint8Array = Uint8Array.from({ length: 32 }, (_, i) => i);
export const OTHER_KEY: Uint8Array = Uint8Array.from({ length: 16 }, (_, i) => 200 - i);

export type Dispatcher = (path: string, bytes: Uint8Array, from: string) => Promise<Uint8Array>;
/** Intercepts a message and returns the bytes to deliver. */
export type Tamper = (message: Uint8Array) => Uint8Array;

/** A manual clock. */
export const clock: { nowMs: number } = { nowMs: 0 };

/** Encrypts nothing and accepts everything. */
export const NO_CIPHER: Cipher = {
  key: () => ({
    seal(_nonce, _aad, plain, headBytes) {
      const sealed = new Uint8Array(headBytes + plain.length + 16);
      sealed.set(plain, headBytes);
      return sealed;
    },
    open: (_nonce, _aad, sealed) => sealed.subarray(0, -16),
  }),
};

interface SealedAgentOptions {
  keys?: Uint8Array[];
  takesClear?: boolean;
  seed?: number;
  cipher?: Cipher;
  bootsMax?: number | undefined;
}

export class SealedAgent {
  readonly name: string;
  readonly seal: Seal;
  readonly logs: { message: string; fields: Record<string, unknown> }[] = [];
  readonly refusals: RefusalLog;
  readonly peers: Peers;
  readonly dispatcher: Dispatcher;
  readonly handled: { path: string; body: Uint8Array; from: string }[] = [];
  /** How far this agent's wall clock is off. */
  offMs = 0;

  constructor(
    network: Network,
    name: string,
    { keys = [KEY], takesClear = false, seed = 1, cipher = realCipher, bootsMax }: SealedAgentOptions = {},
  ) {
    this.name = name;
    const random = new Random(seed + name.length * 1000 + name.charCodeAt(0));
    const platform = {
      wall: () => START_MS + clock.nowMs + this.offMs,
      random: (length: number) => Uint8Array.from({ length }, () => random.next() & 0xff),
      cipher,
    };
    this.seal = new Seal({ keys, name, platform, bootsMax });
    this.refusals = new RefusalLog(
      () => clock.nowMs,
      (message, fields) => this.logs.push({ message, fields }),
    );
    const options = { seal: this.seal, now: () => clock.nowMs, wall: platform.wall, refusals: this.refusals };
    this.peers = new SealedPeers(network.peers, options);
    const dispatcher = new SealedDispatcher(
      (path, body, from) => {
        this.handled.push({ path, body, from });
        return Promise.resolve(Uint8Array.of(body.length, ...body.subarray(0, 4), 9));
      },
      options,
      takesClear,
    );
    this.dispatcher = (path, bytes, from) => dispatcher.handle(path, bytes, from);
    network.dispatchers.set(name, this.dispatcher);
  }
}

/** Delivers calls to each `Dispatcher` by name, and records them. */
export class Network {
  readonly dispatchers: Map<string, Dispatcher> = new Map();
  readonly requests: Uint8Array[] = [];
  readonly replies: Uint8Array[] = [];
  onRequest: Tamper = (bytes) => bytes;
  onReply: Tamper = (bytes) => bytes;
  /** If set, calls fail in transit with this error. */
  failure: OperationalError | null = null;

  readonly peers: Peers = {
    call: async (address, path, body) => {
      if (this.failure !== null) throw this.failure;
      const dispatcher = this.dispatchers.get(address);
      if (dispatcher === undefined) throw new OperationalError("unreachable", `${address}: connection refused`);
      this.requests.push(body.slice());
      const reply = await dispatcher(path, this.onRequest(body.slice()), "192.0.2.1");
      this.replies.push(reply.slice());
      return this.onReply(reply.slice());
    },
  };
}
