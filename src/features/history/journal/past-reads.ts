// Answers the queries that need the journal: reads at an earlier moment, and reads of its rows. An empty query first
// takes the ordinary read path, which handles consistency and blocking. After the journal is read, the gate checks the
// token's rights again.
import { ALL_RIGHTS, type Rights, toWrite } from "../../../acl/rights.ts";
import { anyToken, everything, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { seesKey } from "../../../endpoint/acl-filter.ts";
import { isOutOfReach, reachOf } from "../../../endpoint/reach.ts";
import { WorkPlaces } from "../../../host/long-work-limit.ts";
import { soon } from "../../../host/inline-or-in-turns.ts";
import type { Timer } from "../../../host/timers.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import { traitsOf } from "../../../host/traits.ts";
import { rowsWorth } from "../../../rpc/reads/answer-weight.ts";
import { type Answer, type SharedRead, unshared } from "../../../rpc/answer.ts";
import type { Gate } from "../../../rpc/acl-gate.ts";
import { callerGone, onGoneOf, type QueryRequest, READ_NOW } from "../../../rpc/request.ts";
import { uncachedWide } from "../../../server/reads/read-cache.ts";
import type { Reads } from "../../../server/reads/reads.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import { filtered, type Work } from "../../../util/interruptible-work.ts";
import { isGuarded } from "../endpoints/journal-rows.ts";
import { type PastRead, pastReadOf } from "../endpoints/past-queries.ts";
import type { SearchEndpoint } from "../endpoints/journal-query.ts";
import { heldBytesMax, type JournalHost, pause, turnRows } from "./host.ts";
import type { Journal } from "./journal.ts";
import { isSkipped } from "./kept-records.ts";
import { EntryReads } from "./old-entries.ts";
import { PastStore } from "./past-store.ts";
import { beforeJournal, JOURNAL_TOPICS, type JournalView, notKept } from "./rows.ts";

/** Reads of each kind run one at a time, which bounds their memory. This many may wait. */
const WAITING_MAX = 64;
/** With ACLs on, one token must leave room for the others. Even a token without permissions can start a search. */
const WAITING_PER_TOKEN_MAX = 16;
const CACHED_MS = 60_000;
/** Inserting a record takes as long as reading this many. */
const INSERT_ROWS = 8;
const ADMITTED = Symbol("admitted");

/**
 * True if `#admit` has got a real answer. A follower that lags forwards the empty query under the real query's name,
 * and so gets the leader's complete answer.
 */
const isFromLeader = <R>(answer: Answer<unknown>): answer is Answer<R> => answer.shared.read.value !== ADMITTED;

/**
 * True if the token may write all nodes and services, and so may see the secrets in old registrations. Tokens share a
 * store of the past, so it has the secrets of all old registrations or of none.
 */
const writesCatalog = (rights: Rights): boolean =>
  (["node", "service"] as const).every((resource) => rights.meets({ ...toWrite(resource, ""), scope: "prefix" }));

/** What `PastReads` needs from the server. */
export interface PastServer {
  readonly state: StateStore;
  readonly gate: Gate;
  readonly reads: Reads;
}

/** The reads of one server's past. */
export class PastReads {
  readonly #host: JournalHost;
  readonly #server: PastServer;
  readonly #journal: Journal;
  /** Reads with `at` have their own queue, so that they never wait for a search. */
  readonly #places: { search?: WorkPlaces; at?: WorkPlaces } = {};
  #pages: Promise<unknown> = Promise.resolve();
  /** The last store that was built without keys. Keys are never cached, because their values can be forgotten. */
  #cached: { past: PastStore; hidesSecrets: boolean | undefined } | null = null;
  #timer: Timer | null = null;

  constructor(host: JournalHost, server: PastServer, journal: Journal) {
    this.#journal = journal;
    this.#host = host;
    this.#server = server;
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
  }

  /** @throws OperationalError as `Authority.query`, or with status 410 if the journal cannot answer. */
  async query<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    if (!this.#journal.isOn)
      throw new OperationalError("unsupported", 'The journal is off, because journal.keep is "0" on this server', {
        status: 501,
      });
    const { at } = request.read;
    const caller = new Caller(request);
    try {
      return await (at === undefined ? this.#rows(request, caller) : this.#at(request, at, caller));
    } finally {
      caller.forget?.();
    }
  }

  async #rows<A, R>(request: QueryRequest<A, R>, caller: Caller): Promise<Answer<R>> {
    const server = this.#server;
    const { endpoint, args } = request;
    const { search } = endpoint as SearchEndpoint<A, R>;
    const answer = await this.#admit(request, endpoint.needs);
    if (isFromLeader<R>(answer)) return answer;
    const after = search.after?.(args) ?? 0;
    const run = async (): Promise<R> => {
      caller.check();
      const { rights = ALL_RIGHTS } = answer.shared;
      if (server.state.isStored && !reachOf(rights).hasAny)
        return await search.run(
          blank(server.state.lastIndex, this.#host.platform.wall()),
          args,
          server.state.empty,
          rights,
        );
      await this.#journal.prepare(after);
      const journal = checked(this.#journal.view(after), caller.check);
      const isUnseen = server.state.isStored && isOutOfReach(rights, endpoint.name, args);
      return await search.run(journal, args, isUnseen ? server.state.empty : server.state, rights);
    };
    const value = await (search.after === undefined
      ? this.#inTurn("search", request.token, caller, run)
      : this.#page(after, run));
    await server.gate.load(request);
    const shared = server.gate.read(request, server.state, {
      run: <T>() => unshared({ value: value as unknown as T, index: answer.index, topics: [] }),
    });
    const { rights } = shared;
    const read = this.#guardsOldValues(rights)
      ? { ...shared.read, value: search.withoutOldValues(shared.read.value, rights, server.state) }
      : shared.read;
    return { ...answer, shared: { ...detached(shared, read), replaced: answer.shared.replaced === true } };
  }

  async #at<A, R>(request: QueryRequest<A, R>, at: string, caller: Caller): Promise<Answer<R>> {
    const wanted = pastReadOf(request.endpoint, request.args);
    // A token that was stored in the past grants nothing now.
    const { storedToken, ...endpoint } = request.endpoint;
    // The needs of a read of other tables may depend on their past records.
    const answer = await this.#admit(request, wanted.hasFixedNeeds ? endpoint.needs : anyToken);
    if (isFromLeader<R>(answer)) return answer;
    const { gate, state: present, reads } = this.#server;
    const { rights: own = ALL_RIGHTS } = answer.shared;
    if (present.isStored) {
      // What is hidden now was hidden then.
      const isUnseen =
        isOutOfReach(own, endpoint.name, request.args) || (!wanted.tables && reachOf(own).keys.length === 0);
      if (isUnseen) return reads.query({ ...request, read: READ_NOW });
      if (!reachOf(own).hasAny)
        throw new OperationalError(
          "permission-denied",
          "Permission denied: this read of the past needs a token with rights",
        );
    }
    const turns = turnsOf(this.#host.timers);
    // The answer is made in the same place as the store, so that only one such store exists at a time.
    const shared = await this.#inTurn("at", request.token, caller, async () => {
      const past = await this.#storeAt(
        at,
        {
          ...wanted,
          hidesSecrets: this.#guardsOldValues(own) && !writesCatalog(own),
          readable: present.isStored && endpoint.keyPrefixes ? reachOf(own).keys : undefined,
        },
        caller.check,
      );
      if (storedToken?.(request.args, past))
        throw notKept("This prepared query had its own token, which the journal does not keep");
      await gate.load(request);
      // In memory, a whole list only points to the store's rows.
      const takesRest = request.read.takesRest === true && this.#server.state.isStored;
      const isGuarding = wanted.tables && this.#host.journal.oldValues === "write";
      const entries = isGuarding ? new EntryReads(past, this.#server.state, endpoint.name) : null;
      const read = gate.read({ ...request, endpoint, read: { ...READ_NOW, takesRest } }, entries?.view ?? past, {
        run: (state, source, args) => unshared(source.run(state, args)),
        wide: (state, asked, rights) =>
          past.onlyScans ||
          asked.endpoint.wide!.rows(state, asked.args, turns.rowsAtOnce + 1, rights) > turns.rowsAtOnce
            ? uncachedWide(state, asked, rights, turns)
            : null,
      });
      return await soon(turns, caller.whileThere(this.#answered(past, wanted, read, entries)), {
        token: request.token,
        name: endpoint.name,
      });
    });
    return { ...answer, index: shared.read.index, shared };
  }

  /** Does a read's work, unless it needs a value that the journal lacks or that the token may not have. */
  *#answered<R>(
    past: PastStore,
    { hasValues }: PastRead,
    shared: SharedRead<R>,
    entries: EntryReads | null,
  ): Work<SharedRead<R>> {
    const index = Math.max(1, past.lastIndex);
    const { rights = ALL_RIGHTS, work } = shared;
    const [forgotten] = hasValues ? yield* filtered(past.forgotten, (key) => seesKey(rights, key)) : [];
    if (forgotten !== undefined) {
      const why = isSkipped(past.kvGet(forgotten).value!)
        ? "it was skipped, because it lasted only seconds in a flood of large values. The key's history shows which values were kept"
        : "it was forgotten, excluded, part of a very large write, or a large value that gave way in a full journal";
      throw notKept(`The value that ${JSON.stringify(forgotten)} had at index ${index} is not in the journal: ${why}`);
    }
    if (hasValues && this.#guardsOldValues(rights)) yield* this.#refuseOldValues(past, rights);
    if (work !== undefined) yield* work.join();
    if (this.#guardsOldValues(rights)) entries?.guard(rights);
    const { value, rest } = shared.read;
    // A first page that is not full is the whole list.
    const { rowsAtOnce } = turnsOf(this.#host.timers);
    const hasRest = rest !== undefined && rowsWorth(value as unknown[], 0, rowsAtOnce).worth >= rowsAtOnce;
    return detached(shared, { value, index, topics: [], ...(hasRest && { rest }) });
  }

  #guardsOldValues(rights: Rights | undefined): rights is Rights {
    return this.#host.journal.oldValues === "write" && rights !== undefined && rights !== ALL_RIGHTS;
  }

  /** Leaving such a key out of a folder would say that it did not exist, so the whole read is refused. */
  *#refuseOldValues(past: PastStore, rights: Rights): Work<void> {
    const [guarded] = yield* filtered(
      past.changed,
      (key) => seesKey(rights, key) && isGuarded(key, past.kvGet(key).value!.Value, rights, this.#server.state),
    );
    if (guarded !== undefined)
      throw new OperationalError(
        "permission-denied",
        `Permission denied: an old value of ${JSON.stringify(guarded)} needs write access to that key`,
      );
  }

  async #storeAt(at: string, scope: PastRead, check: () => void): Promise<PastStore> {
    const host = this.#host;
    const server = this.#server;
    await this.#journal.prepare(0);
    const whole = this.#journal.view(0);
    const index = await whole.indexOf(at);
    if (index < whole.start.index) throw beforeJournal(whole.start);
    const isCacheable = scope.keys.length === 0 && scope.tables && !traitsOf(host.platform).storesRows;
    const { hidesSecrets } = scope;
    if (isCacheable && this.#cached?.past.lastIndex === index && this.#cached.hidesSecrets === hidesSecrets)
      return this.#cached.past;
    // The store may have moved on, or been replaced, while the moment was looked up.
    const journal = checked(this.#journal.view(index), check);
    if (index < journal.start.index) throw beforeJournal(journal.start);
    const past = await PastStore.build(
      {
        present: server.state,
        journal,
        replacedUntil: this.#journal.replacedUntil,
        bytesMax: heldBytesMax(host),
        sliceRecords: Math.ceil(turnRows(host) / INSERT_ROWS),
        pause: () => pause(host).then(check),
      },
      index,
      scope,
    );
    if (isCacheable) {
      this.#cached = { past, hidesSecrets };
      host.timers.cancel(this.#timer);
      this.#timer = host.timers.after(CACHED_MS, () => void (this.#cached = null));
    }
    return past;
  }

  /** Checks the token, and waits until the store is as current as the request demands. */
  async #admit<A, R>(request: QueryRequest<A, R>, needs: QueryEndpoint<A, R>["needs"]): Promise<Answer<unknown>> {
    const { gate, reads } = this.#server;
    const journal = this.#journal;
    const endpoint: QueryEndpoint<A, unknown> = {
      kind: "query",
      name: request.endpoint.name,
      gateway: request.endpoint.gateway,
      ignoresFence: request.endpoint.ignoresFence,
      ...(request.endpoint.search && { search: request.endpoint.search }),
      needs,
      visible: everything,
      run: () => ({ value: ADMITTED, index: Math.max(1, journal.mark.lastIndex), topics: JOURNAL_TOPICS }),
      key: () => null,
    };
    const empty = { ...request, endpoint };
    await gate.load(empty);
    return await reads.query(empty);
  }

  /** Reads a page of a stream. Pages that may need a file take turns, because each decompresses the whole file. */
  #page<T>(after: number, read: () => Promise<T>): Promise<T> {
    if (after >= this.#journal.mark.from.index) return read();
    const done = this.#pages.then(read);
    const ignore = (): void => {};
    this.#pages = done.then(ignore, ignore);
    return done;
  }

  /** Runs a read when it has its turn. A caller that leaves gives up its place in the queue. */
  async #inTurn<T>(kind: "search" | "at", token: string, caller: Caller, read: () => Promise<T>): Promise<T> {
    caller.check();
    const places = (this.#places[kind] ??= new WorkPlaces({
      running: [1, 1],
      held: [WAITING_MAX, this.#server.gate.isOn ? WAITING_PER_TOKEN_MAX : WAITING_MAX],
      refusal: "Too many reads of the past are waiting at this server: try again",
    }));
    const started = new Promise<void>((resolve) => (caller.interrupt = resolve));
    const leave = places.take(started, { token, start: caller.interrupt });
    try {
      await started;
      caller.check();
      return await read();
    } finally {
      leave();
    }
  }
}

/** Whoever waits for one read. The read ends with an error when they leave, so that it gives back what it holds. */
class Caller {
  readonly forget: (() => void) | undefined;
  /** Ends a wait for a place. */
  interrupt = (): void => {};
  #isGone = false;

  constructor(request: Parameters<typeof onGoneOf>[0]) {
    this.forget = onGoneOf(request)?.(() => {
      this.#isGone = true;
      this.interrupt();
    });
  }

  /** @throws OperationalError once the caller has left. */
  readonly check = (): void => {
    if (this.#isGone) throw callerGone();
  };

  *whileThere<T>(work: Work<T>): Work<T> {
    for (;;) {
      this.check();
      const step = work.next();
      if (step.done === true) return step.value;
      yield step.value;
    }
  }
}

/** An empty journal for a token without any rights. Such a token sees nothing, so no file is read for it. */
const blank = (index: number, nowMs: number): JournalView => ({
  start: { index: 0, atMs: 0 },
  index,
  nowMs,
  pause: async () => {},
  indexOf: async () => index,
  scan: async () => {},
});

/** A view whose scans call `check` for each row. */
const checked = (view: JournalView, check: () => void): JournalView => ({
  start: view.start,
  index: view.index,
  nowMs: view.nowMs,
  pause: () => view.pause().then(check),
  indexOf: (moment) => view.indexOf(moment),
  scan: (scan) =>
    view.scan({
      ...scan,
      wants(head) {
        check();
        return scan.wants(head);
      },
    }),
});

/** A plain copy of an answer, which no cache reuses. */
const detached = <R>(shared: SharedRead<R>, read = shared.read): SharedRead<R> => ({
  ...unshared(read, shared.isFiltered),
  fingerprint: shared.fingerprint,
});
