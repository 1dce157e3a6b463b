// The one place where requests are authorized. The agent that runs an endpoint first checks the declared permissions
// against the token's rights, and afterwards filters the result. An agent that forwards a request does not add its own
// rights to it.
//
// Where the store is in a Durable Object's storage, each row that is read costs money. So a query runs on an empty
// store if the token can see nothing of its answer, or with scans that skip hidden keys. The usual checks still decide.
import { ALL_RIGHTS, type TokenSecret, type Need, type Rights } from "../acl/rights.ts";
import { seesTree } from "../endpoint/acl-filter.ts";
import { type Guarded, noToken, type QueryEndpoint } from "../endpoint/endpoint.ts";
import { isOutOfReach, reachOf } from "../endpoint/reach.ts";
import type { Shown } from "../endpoint/wide-reads.ts";
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import { type SharedRead, unshared } from "./answer.ts";
import { malformedCall } from "./errors.ts";
import type { ActionRequest, AnyRequest, QueryRequest, RpcRequest } from "./request.ts";

/**
 * The purpose of loading rights.
 * - `linearizable`: a read that waits for the store to be current anyway.
 * - `cached`: something that must not cost a call each time, even with a time to live of 0.
 */
export type RightsUse = "decision" | "linearizable" | "cached";

/** Turns tokens into rights. */
export interface RightsResolver {
  /** This server's store while it has no tokens, and its leader may run without ACLs. Otherwise null. */
  readonly storeWithoutAcls: StateStore | null;
  /** Fetches the token's rights from another agent if necessary. Null if `rightsOf` can answer now. */
  load(token: TokenSecret, use: RightsUse): Promise<void> | null;
  /** Returns the same object while it is current. @throws OperationalError `permission-denied` for an invalid token. */
  rightsOf(token: TokenSecret): Rights;
  /** False for rights that stand for a token which cannot be checked yet. Every decision with them throws. */
  isKnown?(rights: Rights): boolean;
  /** True for a token that this server's store has as a local one. */
  isLocal?(token: TokenSecret): boolean;
  /** The token's rights if they are cached and current, or else null. */
  peek(token: TokenSecret): Rights | null;
  /** Calls `changed` once when these rights stop being current. Returns a function that cancels this. */
  watch(rights: Rights, changed: () => void): () => void;
  /** Invalidates all rights that came from the server's previous store. */
  storeReplaced(): void;
}

/** How many filtered copies of one answer are cached. An answer with nothing hidden needs no copy. */
const FILTERED_COPIES_MAX = 16;
/** The commands that look records up to find their needs. */
const WRITES_CATALOG = /^(?:catalog\.register|intention\.set|txn\.apply)(?:\.once)?$/;

/** The authorization of one agent. */
export class Gate {
  /** Set by a feature. Gives the token that goes to another datacenter in place of a local one. */
  standInFor: (local: TokenSecret, datacenter: string) => TokenSecret = () => "";
  readonly #resolver: RightsResolver | null;

  /** @param resolver null while ACLs are off: every token may then do everything. */
  constructor(resolver: RightsResolver | null) {
    this.#resolver = resolver;
  }

  /** True if tokens can have different rights. */
  get isOn(): boolean {
    return this.#resolver !== null;
  }

  /** The token's rights, for finding its cached replies. Null if it is invalid or not loaded. */
  peek(token: TokenSecret): Rights | null {
    return this.#resolver === null ? ALL_RIGHTS : this.#resolver.peek(token);
  }

  /** True for a token that must not leave this datacenter. */
  isLocal(token: TokenSecret): boolean {
    return token !== "" && this.#resolver?.isLocal?.(token) === true;
  }

  /** Like `peek`, but loads the token. Null if it is not valid in this datacenter. Never rejects. */
  identify(token: TokenSecret): Rights | null | Promise<Rights | null> {
    const resolver = this.#resolver;
    if (resolver === null) return ALL_RIGHTS;
    const loaded = (): Rights | null => {
      const rights = resolver.rightsOf(token);
      return resolver.isKnown?.(rights) === false ? null : rights;
    };
    try {
      return (
        resolver
          .load(token, "cached")
          ?.then(loaded)
          .catch(() => null) ?? loaded()
      );
    } catch {
      return null;
    }
  }

  /** Must settle before `read` or `run` is called for the request. Null if there is nothing to wait for. */
  load({ endpoint, token, read }: AnyRequest): Promise<void> | null {
    if (this.#resolver === null || endpoint.needs === noToken) return null;
    const isLinearizable = endpoint.kind !== "action" && read.consistency !== "stale";
    return this.#resolver.load(token, isLinearizable ? "linearizable" : "decision");
  }

  /** Must be called before anything reads from a server's new store. */
  storeReplaced(): void {
    this.#resolver?.storeReplaced();
  }

  /**
   * Returns the request with the token that applies: the endpoint's stored token if it has one, or else the request's.
   */
  effective<A, R>(request: QueryRequest<A, R>, state: StateStore): QueryRequest<A, R> {
    const token = this.#resolver === null ? "" : (request.endpoint.storedToken?.(request.args, state) ?? "");
    return token === "" ? request : { ...request, token };
  }

  /**
   * Authorizes a query and answers it from the cache, which holds unfiltered answers.
   * @throws OperationalError `permission-denied`, or the endpoint's own.
   */
  read<A, R>(request: QueryRequest<A, R>, store: StateStore, cache: QueryRunner): SharedRead<R> {
    const { endpoint, args } = request;
    const rights = this.#rightsOf(this.effective(request, store));
    const isBilled = rights !== ALL_RIGHTS && store.isStored;
    const state = isBilled && isOutOfReach(rights, endpoint.name, args) ? store.empty : store;
    const denial = rights === ALL_RIGHTS ? null : decide(request, rights, state);
    if (denial !== null)
      return { ...unshared({ value: denial.result, index: 1, topics: [] }), rights, fingerprint: rights.fingerprint };
    if (state !== store) {
      const none = this.#view(request, rights, state, apart(cache, "empty"));
      return new FilteredView(none, rights, { value: none.read.value, isFiltered: true });
    }
    if (!isBilled || (endpoint.keyPrefixes?.(args) ?? []).every((prefix) => seesTree(rights, prefix)))
      return this.#view(request, rights, state, cache);
    return state.kvNarrowed(reachOf(rights).keys, () =>
      this.#view(request, rights, state, apart(cache, `${rights.fingerprint}`)),
    );
  }

  /**
   * Runs a query on a store in memory, without a cache or a view. Null unless the token's rights are at hand, allow the
   * query and hide nothing of its answer. All other cases are left to `read`.
   */
  readWhole<A, R>(request: QueryRequest<A, R>, state: StateStore): StoreRead<R> | null {
    const { endpoint, args } = request;
    const rights = this.peek(this.effective(request, state).token);
    if (rights === null || missingNeed(request, rights, state) !== undefined) return null;
    const read = endpoint.run(state, args);
    return endpoint.visible(read.value, rights, args, state) === read.value ? read : null;
  }

  #view<A, R>(request: QueryRequest<A, R>, rights: Rights, state: StateStore, cache: QueryRunner): SharedRead<R> {
    const { endpoint, args } = request;
    const wide = endpoint.wide === undefined ? null : (cache.wide?.(state, request, rights) ?? null);
    if (rights === ALL_RIGHTS) return wide ?? cache.run(state, endpoint, args);
    if (wide !== null) return new FilteredView(wide, rights, null);
    const shared: SharedRead<R> & Viewed = cache.run(state, endpoint.sourceFor?.(rights) ?? endpoint, args);
    // An answer that is not fresh is given to nobody else.
    const views = shared.fresh ? (shared.views ??= new Views()) : null;
    let view = views?.get(rights) as FilteredView<R> | undefined;
    if (view === undefined) {
      const whole = shared.read.value;
      const shown = endpoint.visible(whole, rights, args, state);
      const copy = shown === whole ? null : { value: shown, isFiltered: endpoint.isFiltered?.(shown, whole) ?? true };
      view = new FilteredView(shared, rights, copy);
      if (views !== null && (shown === whole || views.copies++ < FILTERED_COPIES_MAX)) views.add(view);
      else view.grew = undefined;
    }
    return view;
  }

  /**
   * Decides an action before the agent's services and checks are loaded, which saves reading them from storage. That
   * works only if the token has no right to any of them. Otherwise it returns null.
   * @throws OperationalError `permission-denied`
   */
  beforeLoad<A, R>(request: ActionRequest<A, R>, agent: unknown): { result: R } | null {
    const { endpoint } = request;
    const rights = this.#rightsOf(request);
    if (reachOf(rights).hasCatalog) return null;
    if (endpoint.withoutCatalog !== undefined) return { result: endpoint.withoutCatalog };
    try {
      return decide(request, rights, agent);
    } catch (error) {
      if (!(error instanceof OperationalError) || error.code !== "refused") throw error;
      // The needs depend on records that are not loaded, so they are needs of those records.
      throw rights.refusal({
        resource: "service",
        name: "",
        access: endpoint.isWrite ? "write" : "read",
        scope: "any",
      });
    }
  }

  /**
   * Authorizes a command or an action, runs it and filters its result.
   * @param mayWait the request is a read that can block, so the token's rights may change before it ends.
   * @throws OperationalError `permission-denied`, or the endpoint's own.
   */
  run<A, R, S>(
    request: GuardedRequest<A, R, S>,
    subject: S,
    execute: (rights: Rights) => R | Promise<R>,
    mayWait = false,
  ): R | Promise<R> {
    const rights = this.#rightsOf(request);
    if (rights === ALL_RIGHTS) return execute(rights);
    if (
      (subject as Partial<StateStore>).isStored &&
      !reachOf(rights).hasCatalog &&
      WRITES_CATALOG.test(request.endpoint.name)
    ) {
      // What an empty store refuses to such a token, every store refuses.
      const early = decide(request, rights, (subject as StateStore).empty as S);
      if (early !== null) return early.result;
    }
    const denial = decide(request, rights, subject);
    if (denial !== null) return denial.result;
    const { endpoint, args, token } = request;
    const filter = (value: R): R =>
      endpoint.visible === undefined ? value : endpoint.visible(value, rights, args, subject);
    const result = execute(rights);
    if (!(result instanceof Promise)) return filter(result);
    if (!mayWait) return result.then(filter);
    const waited = new Promise<R>((resolve, reject) => {
      const forget = request.read.waitMs > 0 ? this.follow(request, subject, reject) : undefined;
      result.then(resolve, reject).finally(forget);
    });
    // Authorize again even if the rights are the same, because the required permissions may have changed.
    return waited.then(async (value) => {
      await this.#resolver?.load(token, "decision");
      return this.run(request, subject, () => value);
    });
  }

  /**
   * Forwards a server's command or action to its leader, which normally authorizes it. While ACLs are being turned
   * on, the leader may allow everything, so this server authorizes the request first.
   */
  toLeader<T>(request: AnyRequest, agent: unknown, forward: () => Promise<T>): T | Promise<T> {
    const resolver = this.#resolver;
    if (resolver === null || resolver.storeWithoutAcls === null) return forward();
    const run = (): T | Promise<T> => {
      const state = resolver.storeWithoutAcls;
      if (state === null) return forward();
      const subject = request.endpoint.kind === "action" ? agent : state;
      return this.run(request as GuardedRequest<unknown, T, unknown>, subject, forward);
    };
    return this.load(request)?.then(run) ?? run();
  }

  /**
   * Keeps authorizing a long-lived request, such as a stream. Returns a function that cancels this.
   * @param refused called once if the token loses a permission that the request needs.
   */
  follow<A, R, S>(request: GuardedRequest<A, R, S>, subject: S, refused: (error: unknown) => void): () => void {
    const resolver = this.#resolver;
    if (resolver === null) return () => {};
    let isOver = false;
    let forget: (() => void) | undefined;
    const check = async (): Promise<void> => {
      try {
        await resolver.load(request.token, "cached");
        if (isOver) return;
        const rights = resolver.rightsOf(request.token);
        const missing = missingNeed(request, rights, subject);
        if (missing !== undefined) throw rights.refusal(missing);
        forget = resolver.watch(rights, () => void check());
      } catch (error) {
        if (!isOver) refused(error);
      }
    };
    void check();
    return () => {
      isOver = true;
      forget?.();
    };
  }

  /** Calls `changed` when the rights that an answer was made for change. Returns a function that cancels this. */
  watch({ rights }: SharedRead<unknown>, changed: () => void): (() => void) | undefined {
    return rights === undefined ? undefined : this.#resolver?.watch(rights, changed);
  }

  #rightsOf({ endpoint, token }: GuardedRequest<unknown, unknown, unknown>): Rights {
    return this.#resolver === null || endpoint.needs === noToken ? ALL_RIGHTS : this.#resolver.rightsOf(token);
  }
}

type GuardedRequest<A, R, S> = RpcRequest<Guarded<A, R, S>, A>;

/** Runs queries without regard to the token. */
export interface QueryRunner {
  run<A, R>(state: StateStore, endpoint: QueryEndpoint<A, R>, args: A): SharedRead<R>;
  /** Runs a query that has a `wide` for these rights. Null if the query is small enough for `run`. */
  wide?<A, R>(state: StateStore, request: QueryRequest<A, R>, rights: Rights): SharedRead<R> | null;
}

/** Caches the answers from a part of the store apart from the whole ones. */
const apart = (cache: QueryRunner, part: string): QueryRunner => ({
  ...cache,
  run(state, endpoint, args) {
    const key = endpoint.key(args);
    return cache.run(state, { ...endpoint, key: () => key && `part ${part} ${key}` }, args);
  },
});

function missingNeed<A, R, S>(
  { endpoint, args }: GuardedRequest<A, R, S>,
  rights: Rights,
  subject: S,
): Need | undefined {
  const needs = endpoint.needs(args, subject);
  // Names must be strings. A forwarded `["key"]` would bypass the rules for `key` but still find its cached answer.
  if (needs.some(({ name }) => typeof name !== "string")) throw malformedCall();
  return needs.find((need) => !rights.meets(need));
}

/**
 * Returns null if the request is allowed, or else the endpoint's own result for a denied request.
 * @throws OperationalError `permission-denied` if the endpoint has no such result.
 */
function decide<A, R, S>(request: GuardedRequest<A, R, S>, rights: Rights, subject: S): { result: R } | null {
  const { endpoint, args } = request;
  const missing = missingNeed(request, rights, subject);
  if (missing === undefined) return null;
  if (endpoint.denied === undefined) throw rights.refusal(missing);
  return { result: endpoint.denied(rights, args, subject) };
}

/**
 * A view is a cached answer as one token sees it. The answer keeps its views in this field, which only the gate uses.
 */
export interface Viewed {
  views?: Views | undefined;
}

/** The views of one answer. Most have only one, and a `WeakMap` for each would slow every garbage collection. */
class Views {
  /** How many of them hide something. */
  copies = 0;
  #first: FilteredView<unknown> | null = null;
  #others: WeakMap<Rights, FilteredView<unknown>> | null = null;

  get(rights: Rights): FilteredView<unknown> | undefined {
    return this.#first?.rights === rights ? this.#first : this.#others?.get(rights);
  }

  add(view: FilteredView<unknown>): void {
    if (this.#first === null) this.#first = view;
    else (this.#others ??= new WeakMap()).set(view.rights, view);
  }
}

/** A cached answer as one token sees it. Views that hide nothing share the same value and encodings. */
class FilteredView<R> implements SharedRead<R> {
  readonly read: StoreRead<R>;
  readonly encodings: Map<string, unknown>;
  readonly rights: Rights;
  readonly weight: number;
  readonly work: SharedRead<R>["work"];
  grew: SharedRead<R>["grew"];
  readonly #whole: SharedRead<R>;
  readonly #copy: Shown<R> | null;

  /** @param copy null if the token sees `whole` as it is. */
  constructor(whole: SharedRead<R>, rights: Rights, copy: Shown<R> | null) {
    this.#whole = whole;
    this.#copy = copy;
    this.rights = rights;
    this.weight = whole.weight ?? 1;
    this.work = whole.work;
    this.grew = whole.grew;
    this.read = copy === null ? whole.read : { ...whole.read, value: copy.value };
    this.encodings = copy === null ? whole.encodings : new Map();
  }

  get isFiltered(): boolean {
    return (this.#copy ?? this.#whole).isFiltered ?? false;
  }

  get fingerprint(): string | undefined {
    return this.rights.fingerprint;
  }

  get fresh(): boolean {
    return this.#whole.fresh && this.rights.isCurrent;
  }
}
