// The one place where requests are authorized. The agent that runs an endpoint checks the declared needs against the
// asker's rights first, and filters the result afterwards. An agent that only forwards a request decides nothing.
import { ALL_RIGHTS, type Asker, type Rights } from "../acl/rights.ts";
import { type Guarded, noToken, type QueryEndpoint } from "../endpoint/endpoint.ts";
import type { Read } from "../state/read.ts";
import type { StateStore } from "../state/store.ts";
import { type SharedRead, unshared } from "./answer.ts";
import type { AnyRequest, QueryRequest, RpcRequest } from "./request.ts";

/** Turns tokens into rights. */
export interface RightsResolver {
  /** Fetches the asker's rights from another agent if necessary. Null if `rightsOf` can answer now. */
  load(asker: Asker): Promise<void> | null;
  /** Returns the same object while it is current. @throws OperationalError `permission-denied` for an invalid token. */
  rightsOf(asker: Asker): Rights;
  /** The asker's rights if they are cached and current, or else null. */
  peek(asker: Asker): Rights | null;
  /** Calls `changed` once when these rights stop being current. Returns a function that cancels this. */
  watch(rights: Rights, changed: () => void): () => void;
}

/** How many filtered copies of one answer are cached. Answers with nothing hidden are not copies. */
const FILTERED_COPIES_MAX = 16;

/** The authorization of one agent. */
export class Gate {
  readonly #resolver: RightsResolver | null;
  readonly #views = new WeakMap<SharedRead<unknown>, Views>();

  /** @param resolver null while ACLs are off: every asker may then do everything. */
  constructor(resolver: RightsResolver | null) {
    this.#resolver = resolver;
  }

  /** True if askers can have different rights. */
  get isOn(): boolean {
    return this.#resolver !== null;
  }

  /** Names the askers that may share cached replies with this one. Null if its token is invalid or not loaded. */
  cacheScope(asker: Asker): string | null {
    return this.#resolver === null ? "" : (this.#resolver.peek(asker)?.accessorId ?? null);
  }

  /** Must settle before `read` or `run` is called for the request. Null if there is nothing to wait for. */
  load({ endpoint, asker }: AnyRequest): Promise<void> | null {
    return this.#resolver === null || endpoint.needs === noToken ? null : this.#resolver.load(asker);
  }

  /** The request with the token whose rights apply to it. That is the asker's, unless the endpoint has a stored one. */
  effective<A, R>(request: QueryRequest<A, R>, state: StateStore): QueryRequest<A, R> {
    const asker = this.#resolver === null ? "" : (request.endpoint.storedToken?.(request.args, state) ?? "");
    return asker === "" ? request : { ...request, asker };
  }

  /**
   * Authorizes a query and answers it from the cache, which holds unfiltered answers.
   * @throws OperationalError `permission-denied`, or the endpoint's own.
   */
  read<A, R>(request: QueryRequest<A, R>, state: StateStore, cache: QueryRunner): SharedRead<R> {
    const { endpoint, args } = request;
    const rights = this.#rightsOf(this.effective(request, state));
    if (rights === ALL_RIGHTS) return cache.run(state, endpoint, args);
    const denial = decide(request, rights, state);
    if (denial !== null) return { ...unshared({ value: denial.result, index: 1, topics: [] }), rights };
    const shared = cache.run(state, endpoint, args);
    let views = this.#views.get(shared);
    if (views === undefined) this.#views.set(shared, (views = { byRights: new WeakMap(), copies: 0 }));
    let view = views.byRights.get(rights) as AskerView<R> | undefined;
    if (view === undefined) {
      const whole = shared.read.value;
      const shown = endpoint.visible(whole, rights, args, state);
      view = new AskerView(shared, rights, shown, shown !== whole && (endpoint.isFiltered?.(shown, whole) ?? true));
      if (shown === whole || views.copies++ < FILTERED_COPIES_MAX) views.byRights.set(rights, view);
    }
    return view;
  }

  /**
   * Authorizes a command or an action, runs it and filters its result.
   * @param mayWait the request is a read that can block, so the asker's rights may change before it ends.
   * @throws OperationalError `permission-denied`, or the endpoint's own.
   */
  run<A, R, S>(
    request: GuardedRequest<A, R, S>,
    subject: S,
    execute: () => R | Promise<R>,
    mayWait = false,
  ): R | Promise<R> {
    const rights = this.#rightsOf(request);
    if (rights === ALL_RIGHTS) return execute();
    const denial = decide(request, rights, subject);
    if (denial !== null) return denial.result;
    const { endpoint, args, asker } = request;
    const filter = (value: R): R =>
      endpoint.visible === undefined ? value : endpoint.visible(value, rights, args, subject);
    const result = execute();
    if (!(result instanceof Promise)) return filter(result);
    return result.then(async (value) => {
      if (!mayWait || rights.isCurrent) return filter(value);
      await this.#resolver?.load(asker);
      return this.run(request, subject, () => value);
    });
  }

  /** Calls `changed` when the rights that an answer was made for change. Returns a function that cancels this. */
  watch({ rights }: SharedRead<unknown>, changed: () => void): (() => void) | undefined {
    return rights === undefined ? undefined : this.#resolver?.watch(rights, changed);
  }

  #rightsOf({ endpoint, asker }: GuardedRequest<unknown, unknown, unknown>): Rights {
    return this.#resolver === null || endpoint.needs === noToken ? ALL_RIGHTS : this.#resolver.rightsOf(asker);
  }
}

type GuardedRequest<A, R, S> = RpcRequest<Guarded<A, R, S>, A>;

/** Runs queries without regard to the asker. */
export interface QueryRunner {
  run<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A): SharedRead<R>;
}

/**
 * Returns null if the request is allowed, or else the endpoint's own result for a denied request.
 * @throws OperationalError `permission-denied` if the endpoint has no such result.
 */
function decide<A, R, S>(
  { endpoint, args }: GuardedRequest<A, R, S>,
  rights: Rights,
  subject: S,
): { result: R } | null {
  const missing = endpoint.needs(args, subject).find((need) => !rights.meets(need));
  if (missing === undefined) return null;
  if (endpoint.denied === undefined) throw rights.refusal(missing);
  return { result: endpoint.denied(rights, args, subject) };
}

interface Views {
  readonly byRights: WeakMap<Rights, AskerView<unknown>>;
  copies: number;
}

/** A cached answer as one asker sees it. If nothing is hidden, it shares the value and its encodings with all others. */
class AskerView<R> implements SharedRead<R> {
  readonly read: Read<R>;
  readonly encodings: Map<string, unknown>;
  readonly rights: Rights;
  readonly isFiltered: boolean;
  readonly weight: number;
  readonly #whole: SharedRead<R>;

  constructor(whole: SharedRead<R>, rights: Rights, value: R, isFiltered: boolean) {
    this.#whole = whole;
    this.rights = rights;
    this.weight = whole.weight ?? 1;
    this.isFiltered = isFiltered;
    const isCopy = value !== whole.read.value;
    this.read = isCopy ? { ...whole.read, value } : whole.read;
    this.encodings = isCopy ? new Map() : whole.encodings;
  }

  get fresh(): boolean {
    return this.#whole.fresh && this.rights.isCurrent;
  }
}
