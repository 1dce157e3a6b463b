// Checks single-key reads against the committed log. A default or consistent read must reflect everything that any
// server had committed when it began. The lease and the read index guarantee this, which is stricter than
// linearizability. A stale read must return a value that the key once had, and must never go back in time within one
// run of a server, or below its floor (floors.ts).
import { text } from "../../../src/util/bytes.ts";
import type { Checker, Sim, SimNode } from "../types.ts";
import type { Server } from "../../../src/server/server.ts";
import { Floors } from "./floors.ts";
import type { Reference } from "./reference.ts";

/** Keys under this prefix are tracked. */
export const READ_PREFIX = "register/";

interface Version {
  /** The index of the change, and the value after it; null: deleted. */
  index: number;
  value: string | null;
}

/** A read that has begun. */
export interface Read {
  readonly key: string;
  readonly node: SimNode;
  readonly server: Server | null;
  /** The highest index committed anywhere, and a lower bound on this server's state from its earlier answers. */
  readonly committed: number;
  readonly shown: number;
  readonly floor: number;
  /** For a read that any server may answer: the running servers, and the lowest `shown` among them. */
  readonly all: { readonly servers: readonly Server[]; readonly least: number } | null;
}

interface Answer {
  read: Read;
  isStale: boolean;
  modified: number;
  value: string | null;
  index: number;
  atMs: number;
}

export class Reads implements Checker {
  readonly name = "reads";
  readonly #reference: Reference;
  readonly #floors: Floors | null;
  readonly #versions = new Map<string, Version[]>();
  readonly #shown = new WeakMap<Server, number>();
  #answers: Answer[] = [];
  readonly #ended = new Set<string>();
  /** The number of reads checked. */
  judged = 0;

  /** @param hasFloors false in tests of the other rules. */
  constructor(reference: Reference, hasFloors: boolean = true) {
    this.#floors = hasFloors ? new Floors(reference) : null;
    this.#reference = reference;
    reference.onCommitted(({ changes, index }) => {
      for (const change of changes) {
        if (change.table !== "kv" || !change.key.startsWith(READ_PREFIX) || this.#ended.has(change.key)) continue;
        const value = change.after === null ? null : text(change.after.Value);
        const versions = this.#versions.get(change.key);
        if (versions === undefined) this.#versions.set(change.key, [{ index, value }]);
        else versions.push({ index, value });
      }
    });
  }

  begin(sim: Sim, key: string, node: SimNode): Read {
    const { server } = node;
    const all = node.isFar === true ? everyServer(sim) : null;
    const floor = this.#floors?.of(sim, node) ?? 0;
    return { key, node, server, committed: this.#reference.index, shown: this.#shownBy(server), floor, all };
  }

  #shownBy(server: Server | null): number {
    return server === null ? 0 : (this.#shown.get(server) ?? 0);
  }

  /** Records a default or consistent read. `modified` is the value's ModifyIndex, or 0 if the key was absent. */
  current(sim: Sim, read: Read, modified: number, value: string | null, index: number): void {
    this.#answers.push({ read, isStale: false, modified, value, index, atMs: sim.now });
  }

  stale(sim: Sim, read: Read, modified: number, value: string | null, index: number): void {
    this.#answers.push({ read, isStale: true, modified, value, index, atMs: sim.now });
  }

  /** Stops tracking a key that is no longer read. */
  end(key: string): void {
    this.#ended.add(key);
    this.#versions.delete(key);
    if (this.#ended.size > 4096) for (const old of [...this.#ended].slice(0, 2048)) this.#ended.delete(old);
  }

  /** Must run after the reference has seen the entries that the answers may reflect. */
  step(sim: Sim): void {
    this.#floors?.step(sim);
    if (this.#answers.length === 0) return;
    const answers = this.#answers;
    this.#answers = [];
    for (const answer of answers) if (!this.#ended.has(answer.read.key)) this.#judge(sim, answer);
  }

  #judge(sim: Sim, { read, isStale, modified, value, index }: Answer): void {
    this.judged += 1;
    const { key, node, server } = read;
    const versions = this.#versions.get(key) ?? [];
    const what = `${isStale ? "a stale" : "a"} read of ${key} at ${node.name} (index ${index}) shows ${JSON.stringify(value)} of ${modified}`;
    if (index < 1) sim.fail("index at least 1", what);
    // Find the version that was returned. An absent key was either not yet created or deleted.
    let at = -1;
    if (value !== null) {
      at = versions.findIndex((version) => version.index === modified);
      if (at < 0 || versions[at]!.value !== value)
        sim.fail(
          this.name,
          `${what}, which was never committed: ${at < 0 ? "nothing" : JSON.stringify(versions[at]!.value)} was`,
        );
    } else {
      // The newest deletion that the read can have seen.
      at = versions.findLastIndex((version) => version.value === null && version.index <= index);
      const later = versions[at + 1];
      if (later !== undefined && later.index <= index)
        sim.fail(this.name, `${what}, but at ${index} it was ${JSON.stringify(later.value)} of ${later.index}`);
    }
    const since = versions[at + 1]?.index ?? Infinity;
    if (!isStale && since <= read.committed)
      sim.fail("current reads", `${what}, but ${since} was committed before the read began (${read.committed} was)`);
    if (isStale && read.all !== null && since <= read.all.least && isSame(everyServer(sim).servers, read.all.servers))
      sim.fail(
        "stale reads elsewhere",
        `${what}, but the key changed at ${since}, and every server there had ${read.all.least} when it was asked`,
      );
    if (!isStale) return;
    const isSameRun = server !== null && read.node.server === server;
    if (isSameRun && since <= read.shown)
      sim.fail(
        "prefix of stale reads",
        `${what}, but this server has shown the state of ${read.shown} before, and the key changed at ${since}`,
      );
    if (this.#floors !== null && since <= read.floor)
      sim.fail(
        this.#floors.name,
        `${what}, but the key changed at ${since}, and no answer may be older than ${read.floor}`,
      );
    if (!isSameRun) return;
    const shown = Math.max(modified, at >= 0 ? versions[at]!.index : 0);
    this.#shown.set(server, Math.max(this.#shownBy(server), shown));
  }
}

function everyServer({ nodes }: Sim): { servers: Server[]; least: number } {
  const servers = nodes.flatMap(({ server }) => (server === null ? [] : [server]));
  return { servers, least: Math.min(...servers.map(({ state }) => state.lastIndex)) };
}

const isSame = (a: readonly Server[], b: readonly Server[]): boolean =>
  a.length === b.length && a.every((server, at) => server === b[at]);
