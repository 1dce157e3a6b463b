// The keys of all members of one pool, asked and changed from one of them: each is asked by a sealed query of its own, on the path of
// the pool, and what it says is counted as Serf counts it. Where no answer comes, others may pass the query on (`relay-factor`). Who
// cannot be called, a leaf, hears of it by an event of the pool, and answers by a query.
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
import { openAnswer, openQuery, type PoolScope, queryHead, sealAnswer } from "../pool/gossip-envelope.ts";

/** What is asked of every member. */
export type KeyringOperation = "list" | "install" | "use" | "remove";

/** A question for a whole pool. */
export interface KeyringQuestion {
  readonly operation: KeyringOperation;
  /** "" for a list. */
  readonly key: string;
  /** So many members may pass it on to one that gives no answer. */
  readonly relayFactor: number;
}

/** One pool in the answer of /v1/operator/keyring. */
export interface KeyringReport {
  WAN: boolean;
  Datacenter: string;
  Segment: string;
  /** How many members have each key, and how many encrypt with it. */
  Keys: UserMap<number>;
  PrimaryKeys: UserMap<number>;
  NumNodes: number;
  /** What members have said that did not do it, or what is wrong with them. */
  Messages: UserMap;
  /** "" when all have done it. */
  Error: string;
}

/** What it works with. */
export interface KeyringPoolOptions {
  readonly pool: Pick<GossipPool, "members" | "self" | "path" | "fire">;
  readonly scope: PoolScope;
  readonly encryption: Pick<Encryption, "keys" | "install" | "use" | "remove" | "sealed">;
  readonly platform: Pick<Platform, "wall" | "random">;
  readonly timers: Timers;
  readonly random: Random;
}

interface Ask {
  readonly type: "ask";
  readonly operation: KeyringOperation;
  readonly key: string;
}

type Query =
  | Ask
  | { readonly type: "relay"; readonly to: string; readonly ask: Ask }
  | { readonly type: "heard"; readonly id: string; readonly from: string; readonly told: Told };

/** What a member says: its keys, the one that seals first, and why it has not done it. */
interface Told {
  readonly keys: readonly string[];
  readonly error: string;
}

/** An event for members that nobody can call. */
interface Call {
  readonly id: string;
  readonly ask: Ask;
  readonly replyTo: string;
  readonly atMs: number;
}

/** The pool's name for such events. */
export const KEYRING_EVENT = "proconsul:keyring";

const TIMEOUT_MS = 5000;
/** An event comes to a leaf with its next call to its anchor. */
const LEAF_TIMEOUT_MS = 10_000;
/** Events are delivered again to who was away: an old one is none any more. */
const EVENT_AGE_MS = 60_000;
const AT_ONCE = 64;
const IN_THE_CLEAR = "keys are told, and changed, by encrypted calls only";
const OPERATIONS: readonly unknown[] = ["list", "install", "use", "remove"];

/** One pool's side. */
export class KeyringPool {
  readonly #options: KeyringPoolOptions;
  readonly #head: Uint8Array;
  /** Leaves that are to answer, by question and name. */
  readonly #awaited = new Map<string, (told: Told) => void>();

  constructor(options: KeyringPoolOptions) {
    this.#options = options;
    this.#head = queryHead(options.scope);
  }

  /** Has every member that is there do it. Never rejects: the report says what was not done. */
  async run({ operation, key, relayFactor }: KeyringQuestion): Promise<KeyringReport> {
    const { pool } = this.#options;
    const ask: Ask = { type: "ask", operation, key };
    const members = pool.members.filter(({ status }) => status === "alive" || status === "leaving");
    const told = new Map<string, Told>();
    const leaves = members.filter(({ address, name }) => address === "" && name !== pool.self.name);
    const hearing = leaves.length === 0 ? Promise.resolve() : this.#tellLeaves(ask, leaves, told);
    const others = members.filter((member) => !leaves.includes(member));
    const next = others[Symbol.iterator]();
    const work = async (): Promise<void> => {
      for (const member of next) told.set(member.name, await this.#ask(member, ask, members, relayFactor));
    };
    await Promise.all([hearing, ...Array.from({ length: Math.min(AT_ONCE, others.length) }, work)]);
    return this.#report(members, told);
  }

  /** Answers a query of another member; null for what is none. Never rejects. */
  answer(path: string, bytes: Uint8Array, isSealed: boolean): Promise<Uint8Array> | null {
    const { pool, scope } = this.#options;
    if (path !== pool.path) return null;
    const opened = openQuery(bytes, scope);
    if (opened === null) return null;
    const answer = typeof opened === "string" ? Promise.resolve(refused(opened)) : this.#answer(opened, isSealed);
    return answer.then((told) => sealAnswer(encode(told)));
  }

  /**
   * An event of the pool: for who cannot be called otherwise.
   * @param isSealed whoever is in the pool has shown that it has a key: otherwise the event may be anybody's.
   */
  async heard(payload: Uint8Array, isSealed: boolean): Promise<void> {
    const { pool, platform } = this.#options;
    if (pool.self.address !== "") return;
    const call = readCall(payload);
    if (call === null || Math.abs(platform.wall() - call.atMs) > EVENT_AGE_MS) return;
    // What is told goes sealed in any case.
    const told = isSealed || call.ask.operation === "list" ? await this.#do(call.ask) : refused(IN_THE_CLEAR);
    // Who asked waits no longer if it is not there.
    await this.#query(call.replyTo, { type: "heard", id: call.id, from: pool.self.name, told }).catch(() => {});
  }

  async #answer(bytes: Uint8Array, isSealed: boolean): Promise<Told> {
    if (!isSealed) return refused(IN_THE_CLEAR);
    const query = readQuery(bytes);
    if (query === null) return refused("this agent does not know such a query: its version is another");
    if (query.type === "ask") return this.#do(query);
    if (query.type === "heard") {
      this.#awaited.get(`${query.id} ${query.from}`)?.(query.told);
      return refused("");
    }
    return this.#query(query.to, query.ask).catch((error: unknown) => refused((error as Error).message));
  }

  async #do({ operation, key }: Ask): Promise<Told> {
    const { encryption } = this.#options;
    try {
      if (operation !== "list") await encryption[operation](key);
      return { keys: encryption.keys, error: encryption.keys.length === 0 ? "it has no keyring" : "" };
    } catch (error) {
      return { keys: encryption.keys, error: (error as Error).message };
    }
  }

  async #ask(member: MemberView, ask: Ask, members: readonly MemberView[], relayFactor: number): Promise<Told> {
    const { pool } = this.#options;
    if (member.name === pool.self.name) return this.#do(ask);
    try {
      return await this.#query(member.address, ask);
    } catch (error) {
      const told = await this.#askAround(member, ask, members, relayFactor);
      return told ?? refused((error as Error).message);
    }
  }

  /** Has others ask a member that gives no answer here. Null: none of them had one. */
  async #askAround(
    { name: wanted, address: to }: MemberView,
    ask: Ask,
    members: readonly MemberView[],
    relayFactor: number,
  ): Promise<Told | null> {
    const { pool, random } = this.#options;
    const between = members.filter(({ name, address }) => address !== "" && name !== wanted && name !== pool.self.name);
    const relays = shuffled(between, random).slice(0, relayFactor);
    const told = await Promise.all(
      relays.map(({ address }) => this.#query(address, { type: "relay", to, ask }, 2 * TIMEOUT_MS).catch(() => null)),
    );
    // Who has a keyring says so whatever became of the question.
    return told.find((each) => each !== null && each.keys.length > 0) ?? null;
  }

  /** @throws OperationalError when there is no answer. */
  async #query(address: string, query: Query, timeoutMs: number = TIMEOUT_MS): Promise<Told> {
    const { pool, encryption } = this.#options;
    const peers: Peers = encryption.sealed;
    const body = concat([this.#head, encode(query)]);
    const answer = openAnswer(await peers.call(address, pool.path, body, timeoutMs));
    const told = answer === null ? null : readTold(answer);
    if (told === null)
      throw new OperationalError("unsupported", `${address}: it does not know such a query: its version is another`);
    return told;
  }

  /** One event for all of them; each answers by itself. */
  async #tellLeaves(ask: Ask, leaves: readonly MemberView[], told: Map<string, Told>): Promise<void> {
    const { pool, platform, timers } = this.#options;
    const id = uuid(platform.random(16));
    const call: Call = { id, ask, replyTo: pool.self.address, atMs: platform.wall() };
    const answers = leaves.map(
      ({ name }) =>
        new Promise<void>((resolve) => {
          const end = (answer: Told): void => {
            timers.cancel(timer);
            this.#awaited.delete(`${id} ${name}`);
            told.set(name, answer);
            resolve();
          };
          const timer = timers.after(LEAF_TIMEOUT_MS, () => end(refused("no answer in time")));
          this.#awaited.set(`${id} ${name}`, end);
        }),
    );
    await pool.fire(KEYRING_EVENT, encode(call), false).catch(() => {});
    await Promise.all(answers);
  }

  #report(members: readonly MemberView[], told: ReadonlyMap<string, Told>): KeyringReport {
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

const refused = (error: string): Told => ({ keys: [], error });

/** What was decoded, if it is an object; other members may send anything. */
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

const isTold = (value: unknown): value is Told => {
  const { keys, error } = (value ?? {}) as Partial<Record<keyof Told, unknown>>;
  return Array.isArray(keys) && keys.every((key) => typeof key === "string") && typeof error === "string";
};

function readTold(bytes: Uint8Array): Told | null {
  const value: unknown = readObject(bytes);
  return isTold(value) ? value : null;
}

function readQuery(bytes: Uint8Array): Query | null {
  const value = readObject(bytes);
  if (value === null) return null;
  const { type, to, ask, id, from, told } = value;
  if (type === "ask" && isAsk(value)) return value;
  if (type === "relay" && typeof to === "string" && isAsk(ask)) return { type, to, ask: { ...ask, type: "ask" } };
  if (type === "heard" && typeof id === "string" && typeof from === "string" && isTold(told))
    return { type, id, from, told };
  return null;
}

function readCall(bytes: Uint8Array): Call | null {
  const { id, ask, replyTo, atMs } = readObject(bytes) ?? {};
  if (typeof id !== "string" || typeof replyTo !== "string" || typeof atMs !== "number" || !isAsk(ask)) return null;
  return { id, ask, replyTo, atMs };
}
