// The state machine by which a server without a log gets into a cluster. It has no I/O and no clock: its host is
// bootstrap-polling.ts, and its inputs and effects are in forming-types.ts. src/agent/DESIGN.md has the argument for
// why servers that meet form only one cluster.
//
// It works in rounds, which never overlap. A round of an empty server goes through these stages:
//
//   asking         It sends its hello to every other server of the pool, and waits for all the outcomes.
//   promising      It stores who was empty. If they are enough, it stores a promise to start no cluster without them.
//   saving-first   If all of those have made the same promise, or one has begun, it stores the first configuration.
//   finishing      It gives that configuration to Raft.
//
// For example, three servers expect three. In its first rounds each finds the others empty, and stores the promise
// "a, b, c". Its next hellos carry that promise. The first to hear it from both others bootstraps, and they copy its
// configuration.
//
// Two rules make a crash at any moment harmless:
//
// 1. A hello carries only a promise that is durable. The machine keeps no copy: it reads the promise from `local`.
// 2. Raft gets a first configuration only after the host has reported it durable.
//
// A server with a log goes on asking, more slowly. Its hellos let late servers catch up, and as a leader it needs the
// answers to add new servers and to raise the format version.
import { type EmptiedVoters, emptiedAdvice } from "../../types/emptied-voters.ts";
import { BUILD, FORMAT_VERSIONS } from "../../version.ts";
import { nextPromise, whyWaiting } from "./bootstrap-rule.ts";
import { emptiedVoters } from "./emptied-voters.ts";
import { type Beginning, beginningOf, type Knowledge, prospectOf, showsLostLog } from "./first-configuration.ts";
import type {
  FormingEffect,
  FormingInput,
  FormingLog,
  OwnState,
  FormingPermission,
  PolledServer,
} from "./forming-types.ts";
import type { Hello } from "./server-hello.ts";

/** The pause between rounds, while this server is empty and once it has a log. */
const FORMING_MS = 250;
const FORMED_MS = 5000;
/** How often an empty server checks whether it has a new reason to wait. An ordinary start is over sooner. */
const EXPLAIN_MS = 5000;
/** Long enough for a second attempt to join, and shorter than a request waits for a leader by default. */
const SEARCH_MS = 5000;

const SEARCH_WAITS =
  "this -dev server waits for the cluster of another member. With -bootstrap, it would start its own";

type Stage =
  | { readonly name: "asking" | "promising" | "finishing" }
  | { readonly name: "saving-first"; readonly beginning: Beginning };

interface Round {
  stage: Stage;
  readonly asked: readonly PolledServer[];
  /** How many of the calls have no outcome yet. */
  open: number;
  readonly answers: Map<string, Hello>;
  /** The permission when the round began. */
  readonly permission: FormingPermission;
}

const isEmpty = (local: OwnState): boolean => local.hello.state === "empty";

/** One server's side of forming. It takes the inputs of one run of the process. */
export class FormingMachine {
  #permission: FormingPermission = "join";
  #round: Round | null = null;
  #effects: FormingEffect[] = [];

  readonly #hellos = new Map<string, Hello>();
  readonly #reached = new Set<string>();
  #silent: readonly PolledServer[] = [];

  /** When the next round begins, when the wait is next explained, and when the search ends. Infinity means never. */
  #roundAt = Infinity;
  #explainAt = Infinity;
  #searchUntil = Infinity;

  /** What the log has already been told. Each of these conditions lasts, and would otherwise be logged every round. */
  readonly #said = { waiting: "", emptied: "", lost: false, outdated: false, searchWaits: false };

  /** When the next `timeout` is due, or null. */
  get deadline(): number | null {
    const at = Math.min(this.#roundAt, this.#explainAt, this.#searchUntil);
    return at === Infinity ? null : at;
  }

  /** The latest hello of each other server, by id, whether it came as a call or as an answer. */
  get hellos(): ReadonlyMap<string, Hello> {
    return this.#hellos;
  }

  /** True while the machine needs `local.waitsFor`. */
  get isSearching(): boolean {
    return this.#searchUntil !== Infinity;
  }

  /** True once a hello has shown that the group counts on a log which this server did not have. */
  get wasLogLost(): boolean {
    return this.#said.lost;
  }

  /** The ids of the servers that answered this server's latest call to them. They go into its hello. */
  get reached(): string[] {
    return [...this.#reached];
  }

  /** The voters that have returned without their data, or null if there is none. */
  emptied(own: Hello): EmptiedVoters | null {
    const answering = this.#hellos.values().filter(({ member }) => this.#reached.has(member.id));
    return emptiedVoters([own, ...answering]);
  }

  /** Takes one input, and returns what the host must do. */
  step(now: number, input: FormingInput): FormingEffect[] {
    const { local } = input;
    this.#effects = [];
    switch (input.type) {
      case "start":
        this.#start(now, local, input.permission);
        break;
      case "permit":
        this.#permission = input.permission;
        break;
      case "timeout":
        if (now >= this.#explainAt) this.#explain(now, local);
        if (now >= this.#roundAt) this.#beginRound(now, local);
        if (now >= this.#searchUntil) this.#endSearch(now, local);
        break;
      case "poll":
        // A round that is under way schedules the next one when it ends.
        if (this.#round === null) this.#roundAt = now;
        break;
      case "hello":
        this.#note(local, input.hello);
        break;
      case "answer":
        this.#answered(now, local, input.peerId, input.hello);
        break;
      case "foreign":
        this.#hellos.delete(input.id);
        break;
      case "done":
      case "failed":
        this.#taskEnded(now, local, input.type === "done");
        break;
    }
    return this.#effects;
  }

  #start(now: number, local: OwnState, permission: FormingPermission): void {
    this.#permission = permission;
    if (isEmpty(local) && permission === "alone") {
      this.#effects.push({ type: "bootstrap-alone" });
      // The first round is left to the next step, so that its hello shows the new log.
      if (local.peers.length > 0) this.#roundAt = now;
      return;
    }
    if (isEmpty(local)) this.#explainAt = now + EXPLAIN_MS;
    if (isEmpty(local) && permission === "search") {
      this.#log("info", "this -dev server looks for a cluster at the addresses of retry_join");
      this.#searchUntil = now + SEARCH_MS;
    }
    if (local.peers.length > 0) this.#beginRound(now, local);
    else this.#effects.push({ type: "polled", answers: new Map() });
  }

  #beginRound(now: number, local: OwnState): void {
    const { peers, hello } = local;
    // A server that has left the pool or failed no longer counts, and no longer stands in the way.
    const ids = new Set(peers.map(({ id }) => id));
    for (const id of this.#hellos.keys()) if (!ids.has(id)) this.#hellos.delete(id);
    for (const id of this.#reached) if (!ids.has(id)) this.#reached.delete(id);
    this.#roundAt = Infinity;
    const round: Round = (this.#round = {
      stage: { name: "asking" },
      asked: peers,
      open: peers.length,
      answers: new Map(),
      permission: this.#permission,
    });
    if (peers.length > 0) this.#effects.push({ type: "ask", peers, hello });
    else this.#allAnswered(now, local, round);
  }

  #answered(now: number, local: OwnState, peerId: string, hello: Hello | null): void {
    const round = this.#round;
    if (round?.stage.name !== "asking") return;
    if (hello === null) this.#reached.delete(peerId);
    else {
      this.#note(local, hello);
      round.answers.set(hello.member.id, hello);
      this.#reached.add(hello.member.id);
    }
    round.open -= 1;
    if (round.open === 0) this.#allAnswered(now, local, round);
  }

  #allAnswered(now: number, local: OwnState, round: Round): void {
    this.#silent = round.asked.filter(({ id }) => !round.answers.has(id));
    if (isEmpty(local)) return this.#promise(local, round);
    // Until the log is durable, a crash leaves this server empty again, and it then still needs what it has stored.
    if (!local.isLogDurable || (local.seenEmpty.size === 0 && local.promisedPeers.length === 0))
      return this.#endRound(now, local, round);
    round.stage = { name: "finishing" };
    this.#effects.push({ type: "forget" });
  }

  #promise(local: OwnState, round: Round): void {
    const prospect = prospectOf(this.#knowledge(local));
    // A feature may grant "expect" once it has brought every known server into the pool. A round that began before
    // then has not asked them all, and one of them may have the data. So both ends of the round need the permission.
    const mayPromise = [round.permission, this.#permission].every((each) => each === "expect" || each === "search");
    round.stage = { name: "promising" };
    this.#effects.push({
      type: "save-promise",
      seenEmpty: prospect.candidates.map(({ id }) => id).filter((id) => id !== prospect.ownId),
      promisedPeers: mayPromise ? nextPromise(prospect) : null,
    });
  }

  /** Goes on to the next stage. After a failure the round ends, and the next one tries again. */
  #taskEnded(now: number, local: OwnState, isDone: boolean): void {
    const round = this.#round;
    if (round === null || round.stage.name === "asking") return;
    const { stage } = round;
    // While the disk was busy, a leader may have sent this server its first entries.
    if (!isDone || !isEmpty(local) || stage.name === "finishing") return this.#endRound(now, local, round);
    if (stage.name === "saving-first") {
      const { first, clusterId, log } = stage.beginning;
      round.stage = { name: "finishing" };
      this.#effects.push(log, { type: "bootstrap", first, clusterId });
      return;
    }
    const beginning = beginningOf(this.#knowledge(local));
    if (beginning === null) return this.#endRound(now, local, round);
    round.stage = { name: "saving-first", beginning };
    this.#effects.push({ type: "save-first", first: beginning.first, clusterId: beginning.clusterId });
  }

  #endRound(now: number, local: OwnState, { answers }: Round): void {
    const advice = local.knowsLeader ? "" : emptiedAdvice(this.emptied(local.hello));
    if (advice !== "" && advice !== this.#said.emptied) this.#log("error", advice);
    this.#said.emptied = advice;
    this.#round = null;
    this.#effects.push({ type: "polled", answers });
    // A lone server needs no deadline. A `poll` comes when another one joins the pool.
    if (local.peers.length > 0) this.#roundAt = now + (isEmpty(local) ? FORMING_MS : FORMED_MS);
  }

  /** Ends a search with a cluster of one, unless there is a reason to go on waiting. */
  #endSearch(now: number, local: OwnState): void {
    this.#searchUntil = Infinity;
    if (!isEmpty(local)) return;
    // Once this server has promised, others may have counted it towards their `bootstrap_expect`.
    const hasPromised = local.promisedPeers.length > 0;
    if (!hasPromised && local.waitsFor === null) {
      this.#log("warn", "found no cluster to join, so this -dev server starts its own");
      this.#effects.push({ type: "bootstrap-alone" });
      return;
    }
    this.#searchUntil = now + SEARCH_MS;
    if (hasPromised || this.#said.searchWaits) return;
    this.#said.searchWaits = true;
    this.#log("info", SEARCH_WAITS, { member: local.waitsFor });
  }

  /** Logs what an empty server waits for, if that has changed. An error about lost data already says it better. */
  #explain(now: number, local: OwnState): void {
    this.#explainAt = Infinity;
    if (!isEmpty(local) || this.#said.lost) return;
    const why = this.#said.emptied === "" ? whyWaiting(prospectOf(this.#knowledge(local))) : "";
    if (why !== "" && why !== this.#said.waiting) this.#log("info", why);
    this.#said.waiting = why;
    this.#explainAt = now + EXPLAIN_MS;
  }

  /** Keeps a hello, and logs an error if it shows that this server cannot take part without an operator. */
  #note(local: OwnState, hello: Hello): void {
    const { id } = local.hello.member;
    if (hello.member.id === id) return;
    this.#hellos.set(hello.member.id, hello);
    const fields = { said_by: hello.address };
    if (!this.#said.lost && showsLostLog(hello, this.#knowledge(local))) {
      this.#said.lost = true;
      const message =
        "this server is a voter but has no Raft state: its data was lost. It will not participate, since it may have forgotten " +
        `a vote or log entries. Either remove it with "proconsul operator raft remove-peer -id=${id}", and it will rejoin as a ` +
        "new server; or stop it, delete the file node-id in its data directory, and start it: it then joins under another id";
      this.#log("error", message, fields);
    }
    const formatVersion = hello.levels.group;
    if (!this.#said.outdated && formatVersion > FORMAT_VERSIONS.max) {
      this.#said.outdated = true;
      const message = `the servers of this datacenter use format version ${formatVersion}, and version ${BUILD} supports only up to ${FORMAT_VERSIONS.max}: upgrade this server`;
      this.#log("error", message, fields);
    }
  }

  #knowledge(local: OwnState): Knowledge {
    const { seenEmpty, promisedPeers } = local;
    const others = [...this.#hellos.values()];
    // This step may have brought an answer that `local` does not show yet.
    const own = { ...local.hello, reached: this.reached };
    return { own, others, silent: this.#silent, seenEmpty, promisedPeers };
  }

  #log(level: FormingLog["level"], message: string, fields?: Record<string, unknown>): void {
    this.#effects.push({ type: "log", level, message, ...(fields !== undefined && { fields }) });
  }
}
