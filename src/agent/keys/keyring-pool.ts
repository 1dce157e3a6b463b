// Lists or changes the keys of every member of a pool. Each member gets its own sealed query on the pool's path, and
// the replies are tallied as in Serf. Other members can relay a query that gets no reply (`relay-factor`). Spokes
// cannot be called, so they receive the operation as a pool event and send their result back as a query.
// https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/rotate/vm
import { decode, encode } from "../../codec/value.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Peers, Platform } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { concat, uuid } from "../../util/bytes.ts";
import type { Random } from "../../util/random.ts";
import { shuffled } from "../../util/shuffle.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { Encryption } from "./encryption.ts";
import type { GossipPool } from "../pool/gossip-pool.ts";
import { openAnswer, openQuery, type PoolScope, queryHead, sealAnswer } from "../pool/datacenter-label.ts";

/** The operation that every member performs. */
export type KeyringOperation = "list" | "install" | "use" | "remove";

/** A keyring request for a whole pool. */
export interface KeyringQuestion {
  readonly operation: KeyringOperation;
  /** "" for `list`. */
  readonly key: string;
  /** How many members may relay the query to a member that does not reply. */
  readonly relayFactor: number;
}

/** One pool's entry in the reply of /v1/operator/keyring. */
export interface KeyringReport {
  WAN: boolean;
  Datacenter: string;
  Segment: string;
  /** How many members have each key, and how many encrypt with it. */
  Keys: UserMap<number>;
  PrimaryKeys: UserMap<number>;
  NumNodes: number;
  /** Error messages, by member name. */
  Messages: UserMap;
  /** "" if all members succeeded. */
  Error: string;
}

/** Dependencies of `KeyringPool`. */
export interface KeyringPoolOptions {
  readonly pool: Pick<GossipPool, "members" | "self" | "path" | "fire">;
  readonly scope: PoolScope;
  readonly encryption: Pick<Encryption, "keys" | "install" | "use" | "remove" | "sealed" | "closedBecause">;
  readonly platform: Pick<Platform, "wall" | "random">;
  readonly timers: Timers;
  readonly random: Random;
}

interface Ask {
  readonly type: "ask";
  readonly operation: KeyringOperation;
  readonly key: string;
}

/** What one member sends to another: an operation, a request to relay one, or (`heard`) a spoke's result. */
type Query =
  | Ask
  | { readonly type: "relay"; readonly to: string; readonly ask: Ask }
  | { readonly type: "heard"; readonly id: string; readonly from: string; readonly told: MemberResult };

/** A member's result: its keys, primary key first, and an error ("" on success). */
interface MemberResult {
  readonly keys: readonly string[];
  readonly error: string;
}

/** The event that carries an operation to spokes. */
interface Call {
  readonly id: string;
  readonly ask: Ask;
  readonly replyTo: string;
  readonly atMs: number;
}

/** The name of the pool event that carries keyring operations. */
export const KEYRING_EVENT = "proconsul:keyring";

const TIMEOUT_MS = 5000;
/** A spoke receives an event only on its next call to its hub. */
const SPOKE_TIMEOUT_MS = 10_000;
/** Older events are ignored, since events are replayed to members that were away. */
const EVENT_AGE_MS = 60_000;
/** How many members are asked at the same time. */
const AT_ONCE = 64;
const IN_THE_CLEAR = "keys can be listed or changed by encrypted calls only";
const OPERATIONS: readonly unknown[] = ["list", "install", "use", "remove"];

/** Runs and answers keyring operations in one pool. */
export class KeyringPool {
  readonly #options: KeyringPoolOptions;
  readonly #head: Uint8Array;
  /** Callbacks for pending spoke replies, by operation id and member name. */
  readonly #awaited = new Map<string, (told: MemberResult) => void>();

  constructor(options: KeyringPoolOptions) {
    this.#options = options;
    this.#head = queryHead(options.scope);
  }

  /** Runs an operation on every live member. Never rejects: failures are listed in the report. */
  async run({ operation, key, relayFactor }: KeyringQuestion): Promise<KeyringReport> {
    const { pool } = this.#options;
    const ask: Ask = { type: "ask", operation, key };
    const members = pool.members.filter(({ status }) => status === "alive" || status === "leaving");
    const told = new Map<string, MemberResult>();
    const spokes = members.filter(({ address, name }) => address === "" && name !== pool.self.name);
    const hearing = spokes.length === 0 ? Promise.resolve() : this.#tellSpokes(ask, spokes, told);
    const others = members.filter((member) => !spokes.includes(member));
    const next = others[Symbol.iterator]();
    const work = async (): Promise<void> => {
      for (const member of next) told.set(member.name, await this.#ask(member, ask, members, relayFactor));
    };
    await Promise.all([hearing, ...Array.from({ length: Math.min(AT_ONCE, others.length) }, work)]);
    return this.#report(members, told);
  }

  /** Handles a query from another member. Returns null if the call is not a query. Never rejects. */
  answer(path: string, bytes: Uint8Array, isSealed: boolean): Promise<Uint8Array> | null {
    const { pool, scope } = this.#options;
    if (path !== pool.path) return null;
    const opened = openQuery(bytes, scope);
    if (opened === null) return null;
    const answer = typeof opened === "string" ? Promise.resolve(refused(opened)) : this.#answer(opened, isSealed);
    return answer.then((told) => sealAnswer(encode(told)));
  }

  /**
   * Handles a keyring event. Only spokes act on it.
   * @param isSealed all members have proved that they hold a key. Otherwise the event could be forged.
   */
  async heard(payload: Uint8Array, isSealed: boolean): Promise<void> {
    const { pool, platform } = this.#options;
    if (pool.self.address !== "") return;
    const call = readCall(payload);
    if (call === null || Math.abs(platform.wall() - call.atMs) > EVENT_AGE_MS) return;
    // Listing is always safe, since the result is sent sealed.
    const told = isSealed || call.ask.operation === "list" ? await this.#do(call.ask) : refused(IN_THE_CLEAR);
    // Ignore errors: the requester is gone or will time out.
    await this.#query(call.replyTo, { type: "heard", id: call.id, from: pool.self.name, told }).catch(() => {});
  }

  async #answer(bytes: Uint8Array, isSealed: boolean): Promise<MemberResult> {
    if (!isSealed) return refused(IN_THE_CLEAR);
    const query = readQuery(bytes);
    if (query === null) return refused("this agent does not support this query: it runs a different version");
    if (query.type === "ask") return this.#do(query);
    if (query.type === "heard") {
      this.#awaited.get(`${query.id} ${query.from}`)?.(query.told);
      return refused("");
    }
    return this.#query(query.to, query.ask).catch((error: unknown) => refused((error as Error).message));
  }

  async #do({ operation, key }: Ask): Promise<MemberResult> {
    const { encryption } = this.#options;
    let error = "";
    try {
      if (operation !== "list") await encryption[operation](key);
      if (encryption.keys.length === 0) error = "it has no keyring";
    } catch (thrown) {
      error = (thrown as Error).message;
    }
    // Any member may ask, also a compromised one that is being locked out. So while the keyring is closed, the reply
    // lists no keys.
    return encryption.closedBecause ? refused(encryption.closedBecause) : { keys: encryption.keys, error };
  }

  async #ask(member: MemberView, ask: Ask, members: readonly MemberView[], relayFactor: number): Promise<MemberResult> {
    const { pool } = this.#options;
    if (member.name === pool.self.name) return this.#do(ask);
    try {
      return await this.#query(member.address, ask);
    } catch (error) {
      const told = await this.#askAround(member, ask, members, relayFactor);
      return told ?? refused((error as Error).message);
    }
  }

  /** Relays a query through other members. Returns null if none of them got a reply. */
  async #askAround(
    { name: wanted, address: to }: MemberView,
    ask: Ask,
    members: readonly MemberView[],
    relayFactor: number,
  ): Promise<MemberResult | null> {
    const { pool, random } = this.#options;
    const between = members.filter(({ name, address }) => address !== "" && name !== wanted && name !== pool.self.name);
    const relays = shuffled(between, random).slice(0, relayFactor);
    const told = await Promise.all(
      relays.map(({ address }) => this.#query(address, { type: "relay", to, ask }, 2 * TIMEOUT_MS).catch(() => null)),
    );
    // A real reply lists the member's keys even if the operation failed. A relay error lists none.
    return told.find((each) => each !== null && each.keys.length > 0) ?? null;
  }

  /** @throws OperationalError if there is no valid reply. */
  async #query(address: string, query: Query, timeoutMs: number = TIMEOUT_MS): Promise<MemberResult> {
    const { pool, encryption } = this.#options;
    const peers: Peers = encryption.sealed;
    const body = concat([this.#head, encode(query)]);
    const answer = openAnswer(await peers.call(address, pool.path, body, timeoutMs));
    const told = answer === null ? null : readMemberResult(answer);
    if (told === null)
      throw new OperationalError(
        "unsupported",
        `${address}: it does not support this query: it runs a different version`,
      );
    return told;
  }

  /** Fires one event for all spokes and waits for each one's reply. */
  async #tellSpokes(ask: Ask, spokes: readonly MemberView[], told: Map<string, MemberResult>): Promise<void> {
    const { pool, platform, timers } = this.#options;
    const id = uuid(platform.random(16));
    const call: Call = { id, ask, replyTo: pool.self.address, atMs: platform.wall() };
    const answers = spokes.map(
      ({ name }) =>
        new Promise<void>((resolve) => {
          const end = (answer: MemberResult): void => {
            timers.cancel(timer);
            this.#awaited.delete(`${id} ${name}`);
            told.set(name, answer);
            resolve();
          };
          const timer = timers.after(SPOKE_TIMEOUT_MS, () => end(refused("no answer in time")));
          this.#awaited.set(`${id} ${name}`, end);
        }),
    );
    await pool.fire(KEYRING_EVENT, encode(call), false).catch(() => {});
    await Promise.all(answers);
  }

  #report(members: readonly MemberView[], told: ReadonlyMap<string, MemberResult>): KeyringReport {
    const { scope } = this.#options;
    const keys = new Map<string, number>();
    const primaries = new Map<string, number>();
    const messages: [string, string][] = [];
    for (const { name } of members) {
      const { keys: own, error } = told.get(name) ?? refused("no answer");
      for (const key of own) keys.set(key, (keys.get(key) ?? 0) + 1);
      const [first] = own;
      if (first !== undefined) primaries.set(first, (primaries.get(first) ?? 0) + 1);
      if (error !== "") messages.push([name, error]);
    }
    return {
      WAN: scope.kind === "wan",
      Datacenter: scope.datacenter,
      Segment: "",
      Keys: toUserMap(keys),
      PrimaryKeys: toUserMap(primaries),
      NumNodes: members.length,
      Messages: toUserMap(messages),
      Error: messages.length === 0 ? "" : `${messages.length}/${members.length} nodes reported failure`,
    };
  }
}

const refused = (error: string): MemberResult => ({ keys: [], error });

/** Decodes untrusted bytes. Returns null unless they hold an object. */
function readObject(bytes: Uint8Array): Record<string, unknown> | null {
  try {
    const value = decode(bytes);
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : null;
  } catch {
    return null;
  }
}

const isAsk = (value: unknown): value is Ask => {
  const { operation, key } = (value ?? {}) as Partial<Record<keyof Ask, unknown>>;
  return OPERATIONS.includes(operation) && typeof key === "string";
};

const isMemberResult = (value: unknown): value is MemberResult => {
  const { keys, error } = (value ?? {}) as Partial<Record<keyof MemberResult, unknown>>;
  return Array.isArray(keys) && keys.every((key) => typeof key === "string") && typeof error === "string";
};

function readMemberResult(bytes: Uint8Array): MemberResult | null {
  const value: unknown = readObject(bytes);
  return isMemberResult(value) ? value : null;
}

function readQuery(bytes: Uint8Array): Query | null {
  const value = readObject(bytes);
  if (value === null) return null;
  const { type, to, ask, id, from, told } = value;
  if (type === "ask" && isAsk(value)) return value;
  if (type === "relay" && typeof to === "string" && isAsk(ask)) return { type, to, ask: { ...ask, type: "ask" } };
  if (type === "heard" && typeof id === "string" && typeof from === "string" && isMemberResult(told))
    return { type, id, from, told };
  return null;
}

function readCall(bytes: Uint8Array): Call | null {
  const { id, ask, replyTo, atMs } = readObject(bytes) ?? {};
  if (typeof id !== "string" || typeof replyTo !== "string" || typeof atMs !== "number" || !isAsk(ask)) return null;
  return { id, ask, replyTo, atMs };
}
