// The seven rules for blocking queries:
// (1) A query's index never decreases within one run of a server, nor across servers for default and consistent reads.
// (2) The index is at least 1.
// (3) The answer is exactly the state at its index.
// (4) A server wakes its waiting queries as soon as it applies a change.
// (5) No query returns early without a change.
// (6) No query waits longer than its wait time plus one sixteenth.
// (7) A client that keeps asking sees the last change.
import type { StateStore } from "../../../src/state/store.ts";
import type { Server } from "../../../src/server/server.ts";
import type { Checker, Sim, SimNode } from "../types.ts";
import type { Followed, Reference } from "./reference.ts";

/** The time allowed from an apply until the client has its answer. It exceeds the message latency. */
const WAKE_MS = 1500;
/** An answer may come after only this share of the wait, because clocks run at different rates. */
const EARLY_SHARE = 0.75;
const LATE_SHARE = 1.3;
const LATE_MS = 4000;
/**
 * This many consecutive early answers without a change count as a busy loop. A few are legitimate: a server releases
 * all waiting queries once when it shuts down or installs a snapshot, and a client may hit several such servers in a
 * row.
 */
const EARLY_MAX = 8;
const PREFIX = "kv prefix watch/";

/** The time without the lateness of a node's timers. An answer that takes many turns waits for a timer in each. */
const punctualMs = ({ clock }: SimNode, atMs: number): number => atMs - (clock?.lateSumMs ?? 0);

const kv = (prefix: string, isPrefix: boolean): Followed => ({
  concerns: (change) => change.table === "kv" && (isPrefix ? change.key.startsWith(prefix) : change.key === prefix),
  digest: (state) => {
    const one = isPrefix ? null : state.kvGet(prefix).value;
    const entries = isPrefix ? state.kvList(prefix).value : one === null ? [] : [one];
    return entries.map(({ Key, ModifyIndex, Value }) => `${Key}@${ModifyIndex}=${Value.toBase64()}`).join(" ");
  },
});

const service = (name: string): Followed => ({
  concerns: ({ table }) => table === "services" || table === "checks" || table === "nodes",
  digest: (state: StateStore) =>
    state
      .healthService(name)
      .value.map(({ Node, Service, Checks }) => {
        const checks = Checks.map((check) => `${check.CheckID}@${check.ModifyIndex}=${check.Status}`).sort();
        return `${Node.Node}/${Service.ID}@${Service.ModifyIndex}=${Service.Port} ${checks.join(",")}`;
      })
      .sort()
      .join(" "),
});

/** A query in flight. */
interface Asked {
  readonly question: string;
  readonly node: SimNode;
  readonly server: Server | null;
  readonly isStale: boolean;
  readonly index: number;
  readonly waitMs: number;
  readonly calledMs: number;
  /** The highest index committed anywhere when it was sent. */
  readonly committed: number;
  /** The highest index returned for this query before it was sent. */
  readonly floor: number;
  /** When this server applied a change that the answer must show, by `punctualMs`. Null if it has not. */
  dueMs: number | null;
  /** True if this server answers the query from its own store, without forwarding it. */
  readonly isOwn: boolean;
}

interface Answered {
  asked: Asked;
  index: number;
  digest: string;
  atMs: number;
}

export class Watches implements Checker {
  readonly name = "watches";
  readonly #reference: Reference;
  /** The waiting queries that each agent answers from its own store. */
  readonly #waiting = new Map<SimNode, Set<Asked>>();
  #answers: Answered[] = [];
  /** The highest index of each query: per server run, and across all default and consistent reads. */
  readonly #shown = new WeakMap<Server, Map<string, number>>();
  readonly #current = new Map<string, number>();
  /** Early answers in a row and when the last of them came, by agent and question. */
  readonly #early = new Map<string, { count: number; atMs: number }>();
  /** When each agent was last frozen. A frozen agent is not expected to answer. */
  readonly #frozenMs = new Map<string, number>();
  delivered = 0;
  woken = 0;

  constructor(reference: Reference) {
    this.#reference = reference;
    reference.follow("kv watch/a", kv("watch/a", false));
    reference.follow("kv watch/b", kv("watch/b", false));
    reference.follow(PREFIX, kv("watch/", true));
    reference.follow("service web", service("web"));
  }

  begin(sim: Sim, question: string, node: SimNode, mode: string, index: number, waitMs: number): Asked {
    const isStale = mode === "&stale";
    const asked: Asked = {
      question,
      node,
      server: node.server,
      isStale,
      index,
      waitMs,
      calledMs: sim.now,
      committed: this.#reference.index,
      floor: isStale ? (this.#shownBy(node.server).get(question) ?? 0) : (this.#current.get(question) ?? 0),
      dueMs: null,
      isOwn: isStale && index > 0,
    };
    // Other queries are checked only when they are answered.
    if (asked.isOwn && asked.server !== null) {
      let waiting = this.#waiting.get(node);
      if (waiting === undefined) this.#waiting.set(node, (waiting = new Set()));
      waiting.add(asked);
    }
    this.#markFrozen(sim, node);
    return asked;
  }

  #markFrozen(sim: Sim, node: SimNode): void {
    if ("frozen" in node && node.frozen === true) this.#frozenMs.set(node.name, sim.now);
  }

  /** No answer came. */
  lost(asked: Asked): void {
    this.#waiting.get(asked.node)?.delete(asked);
  }

  answered(sim: Sim, asked: Asked, index: number, digest: string): void {
    this.#waiting.get(asked.node)?.delete(asked);
    this.#answers.push({ asked, index, digest, atMs: sim.now });
  }

  /** True if an answer at `index` includes every change so far. */
  hasSeenAll(question: string, index: number): boolean {
    return index >= this.#reference.lastChange(question);
  }

  #shownBy(server: Server | null): Map<string, number> {
    if (server === null) return new Map();
    let shown = this.#shown.get(server);
    if (shown === undefined) this.#shown.set(server, (shown = new Map()));
    return shown;
  }

  step(sim: Sim): void {
    for (const node of sim.touched ?? sim.nodes) {
      this.#markFrozen(sim, node);
      const { server } = node;
      const waiting = this.#waiting.get(node);
      if (server === null || waiting === undefined) continue;
      for (const asked of waiting) {
        if (asked.dueMs !== null || asked.server !== server) continue;
        // A server answers nothing from its store until it has caught up. The fakes of tests have no such state.
        if ((server as Partial<Server>).reads?.catchUp.isDone === false) continue;
        if (server.state.lastIndex >= this.#reference.nextChange(asked.question, asked.index))
          asked.dueMs = punctualMs(node, sim.now);
      }
    }
    if (this.#answers.length === 0) return;
    const answers = this.#answers;
    this.#answers = [];
    for (const answer of answers) this.#judge(sim, answer);
  }

  #judge(sim: Sim, { asked, index, digest, atMs }: Answered): void {
    this.delivered += 1;
    const { question, node, server, isStale, calledMs, waitMs, floor } = asked;
    const tookMs = atMs - calledMs;
    const mode = isStale ? "stale" : "default";
    const what = `${question} at ${node.name} (${mode}), asked with index ${asked.index}, answered with ${index} after ${tookMs} ms`;
    if (!(index >= 1)) sim.fail("index at least 1", what);
    if (index > Math.max(1, this.#reference.index))
      sim.fail("index of an answer", `${what}: nothing beyond ${this.#reference.index} was committed`);
    const known = this.#reference.answerAt(question, index);
    if (known !== digest)
      sim.fail("state at the index", `${what}: it shows "${digest}", the state then was "${known}"`);
    if (!isStale && this.#reference.nextChange(question, index) <= asked.committed)
      sim.fail(
        "current reads",
        `${what}: ${this.#reference.nextChange(question, index)} was committed before it was asked`,
      );
    const isSameLife = server !== null && node.server === server;
    if (index < floor && (isSameLife || !isStale)) sim.fail("index goes back", `${what}: ${floor} was shown before`);
    if (!isStale) this.#current.set(question, Math.max(index, this.#current.get(question) ?? 0));
    else if (isSameLife) this.#shownBy(server).set(question, Math.max(index, this.#shownBy(server).get(question) ?? 0));
    if (asked.index > 0) this.#judgeWait(sim, asked, index, atMs, isSameLife, what);
    const sinceDueMs = asked.dueMs === null ? 0 : punctualMs(node, atMs) - asked.dueMs;
    if (isSameLife && asked.isOwn && !this.#hasFrozen(asked) && sinceDueMs > WAKE_MS)
      sim.fail("lost wake-up", `${what}: the change was applied there ${sinceDueMs} ms before`);
    if (index > asked.index && tookMs < waitMs) this.woken += 1;
  }

  #judgeWait(sim: Sim, asked: Asked, index: number, atMs: number, isSameLife: boolean, what: string): void {
    const { node, question, waitMs, calledMs } = asked;
    const tookMs = atMs - calledMs;
    const key = `${node.name} ${question}`;
    if (index > asked.index || tookMs >= waitMs * EARLY_SHARE) this.#early.delete(key);
    else {
      const last = this.#early.get(key);
      if (last === undefined || calledMs >= last.atMs) {
        const count = (last?.count ?? 0) + 1;
        this.#early.set(key, { count, atMs });
        if (count >= EARLY_MAX) sim.fail("busy loop", `${what}, ${count} times in a row, and nothing has changed`);
      }
    }
    if (asked.isStale && isSameLife && !this.#hasFrozen(asked) && tookMs > waitMs * LATE_SHARE + LATE_MS)
      sim.fail("wait", `${what}, but was to wait ${waitMs} ms`);
  }

  #hasFrozen({ node, calledMs }: Asked): boolean {
    return (this.#frozenMs.get(node.name) ?? -Infinity) >= calledMs;
  }
}
