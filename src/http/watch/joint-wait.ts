// Lets the keys of a compact stream wait in one blocking query. Through a gateway, each query takes a connection and
// cannot be hung up. The joint query only names the keys that have changed, and their watches then read the changes.
import { kvSince, type KVTouched, kvTouched } from "../../endpoint/kv-feed.ts";
import type { Timer } from "../../host/timers.ts";
import { type Answer, unshared } from "../../rpc/answer.ts";
import { callerGone, onAbort, type QueryRequest } from "../../rpc/request.ts";
import type { KVSince, SinceArgs } from "../../state/reads/kv-changes-since.ts";
import { OperationalError } from "../../types/error.ts";
import type { HandlerAgent } from "../handler-context.ts";
import { CapacityGate } from "./room.ts";

/** So few watches wait alone, which saves a round trip for each change. */
const ALONE_MAX = 8;
/** The query starts when no watch has joined for this long, because each new one needs a new query. */
const GATHER_MS = 250;
/** How many watches read at once. */
const READS_MAX = 8;
/** A read of changes waits only if its server lags. */
const READ_WAIT_MS = 1000;

type Request = QueryRequest<SinceArgs, KVSince>;

/** A key or prefix that has not changed after `quietFrom`, up to `index`. */
interface Entry extends SinceArgs {
  quietFrom: number;
  /** Set while its watch waits. Null tells it to ask for itself. */
  tell?: ((answer: Answer<KVTouched> | Promise<never> | null) => void) | undefined;
}

/** The waiting keys of one stream. */
export class JointWait {
  readonly #agent: HandlerAgent;
  readonly #entries = new Map<object, Entry>();
  readonly #reads = new CapacityGate(READS_MAX);
  #timer: Timer | null = null;
  #query: AbortController | undefined;
  /** How many watches were in the last query, if that was refused. */
  #refused = 0;
  #outage: unknown;
  #isOn: boolean;
  #isClosed = false;

  /** @param watches how many of the stream's watches can share a query */
  constructor(agent: HandlerAgent, datacenter: string, watches: number) {
    const mayUseGateway = agent.config.hubUrl !== "" || (datacenter !== "" && datacenter !== agent.datacenter);
    this.#agent = agent;
    this.#isOn = mayUseGateway && watches > ALONE_MAX;
  }

  /** Answers any query of a watch, as the agent's route would. */
  query<A, R>(watch: object, request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    if (!this.#isOn || request.endpoint.name !== kvSince.name) return this.#agent.route.query(request);
    const own = request as unknown as Request;
    if (own.read.index > 0) return this.#wait(watch, own) as Promise<Answer<R>>;
    // It starts over, perhaps in another history, so its entry means nothing any more.
    this.leave(watch);
    return this.#read(watch, own) as Promise<Answer<R>>;
  }

  /** Ends the query, and starts no further read. */
  close(): void {
    this.#isClosed = true;
    this.#reset();
  }

  /** Forgets a watch that has ended. */
  leave(watch: object): void {
    this.#reads.leave(watch);
    if (this.#entries.delete(watch) && this.#entries.size === 0) this.#reset();
  }

  async #wait(watch: object, request: Request): Promise<Answer<KVSince>> {
    const { index } = request.args;
    const entry = this.#entries.get(watch) ?? this.#join(watch, request);
    const joint =
      index < entry.quietFrom ? null : await new Promise<Answer<KVTouched> | null>((tell) => (entry.tell = tell));
    if (joint !== null && (index >= entry.quietFrom || joint.shared.replaced === true)) return unchanged(joint, index);
    const waitMs = index < entry.quietFrom ? READ_WAIT_MS : 0;
    return this.#read(watch, { ...request, read: { ...request.read, waitMs } });
  }

  /** If the datacenter cannot be reached, the reads in the queue fail too, and do not each wait for it in turn. */
  async #read(watch: object, request: Request): Promise<Answer<KVSince>> {
    const before = this.#outage;
    await this.#reads.enter(watch, 1);
    try {
      if (this.#outage !== before) throw this.#outage;
      if (this.#isClosed) throw callerGone();
      return await this.#agent.route.query(request);
    } catch (error) {
      if (!isRefusal(error)) this.#outage = error;
      throw error;
    } finally {
      this.#reads.leave(watch);
    }
  }

  #join(watch: object, request: Request): Entry {
    const { timers } = this.#agent;
    const entry = { ...request.args, quietFrom: request.args.index };
    this.#entries.set(watch, entry);
    timers.cancel(this.#timer);
    this.#timer = timers.after(GATHER_MS, () => void this.#run(request));
    return entry;
  }

  /** A watch stays in the query while it is busy, so that its return needs no new one. */
  async #run(like: Request): Promise<void> {
    this.#query?.abort();
    const { signal } = (this.#query = new AbortController());
    try {
      while (!signal.aborted) {
        const entries = [...this.#entries.values()];
        const args = entries.map(({ key, recurse, index }) => ({ key, recurse, index }));
        const read = { ...like.read, index: Math.min(...args.map(({ index }) => index)), onGone: onAbort(signal) };
        const answer = await this.#agent.route.query({ ...like, endpoint: kvTouched, args, read });
        if (!signal.aborted) this.#answered(entries, answer);
      }
    } catch (error) {
      if (!signal.aborted) this.#failed(error);
    }
  }

  #answered(entries: readonly Entry[], answer: Answer<KVTouched>): void {
    const { Index, Touched } = answer.shared.read.value;
    this.#refused = 0;
    for (const at of Touched) entries[at]!.quietFrom = Index;
    for (const entry of entries) {
      entry.index = Math.max(entry.index, Index);
      entry.tell?.(answer);
      entry.tell = undefined;
    }
    if (answer.shared.replaced === true) this.#reset();
  }

  /** A refusal may concern one key, whose watch then fails alone. If none does, the servers do not take this query. */
  #failed(error: unknown): void {
    if (isRefusal(error)) {
      this.#isOn = this.#refused !== this.#entries.size;
      this.#refused = this.#entries.size;
    } else for (const entry of this.#entries.values()) entry.tell?.(Promise.reject(error));
    this.#reset();
  }

  #reset(): void {
    this.#agent.timers.cancel(this.#timer);
    this.#query?.abort();
    for (const entry of this.#entries.values()) entry.tell?.(null);
    this.#entries.clear();
  }
}

const isRefusal = (error: unknown): error is OperationalError =>
  error instanceof OperationalError &&
  ["permission-denied", "refused", "invalid-request", "payload-too-large"].includes(error.code);

/** What a watch's own query would have answered at the end of its wait. */
function unchanged({ shared, knownLeader, lastContactMs }: Answer<KVTouched>, index: number): Answer<KVSince> {
  const { Identity, Index } = shared.read.value;
  const value: KVSince = { Identity, Index, Known: shared.replaced !== true, Changes: [] };
  const own = { ...unshared({ value, index, topics: [] }), fingerprint: shared.fingerprint };
  return { shared: own, index, knownLeader, lastContactMs };
}
