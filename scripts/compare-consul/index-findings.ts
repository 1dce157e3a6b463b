// Judges each step of the comparison of indexes, and prints the sum.
import type { Question } from "./index-questions.ts";
import type { Seen } from "./index-side.ts";
import type { Write } from "./index-writes.ts";

/** What one write did on one agent. */
export interface Outcome {
  readonly before: ReadonlyMap<Question, Seen>;
  readonly after: ReadonlyMap<Question, Seen>;
  /** The questions whose blocked request has returned. */
  readonly returned: ReadonlySet<Question>;
  readonly isAccepted: boolean;
}

const STILL = "DIFFERENT: only Consul's index moves";
const HELD = "DIFFERENT: only Consul's blocked request returns";
const NEIGHBOUR =
  "Listed: Consul returns an unchanged answer, because it watches a branch of a tree that other names share";
const REWRITE = "Listed: Consul counts a write that changes nothing";
const VIRTUAL = "consul-virtual";
const IN_CHAIN = /"AutoVirtualIPs": ?\[\s*"/;
const SKIPPED = "Not compared";

/** The reads that look something up by name. Consul wakes them for other names, depending on the shape of its tree. */
const BY_NAME =
  /^\/v1\/(?:kv|session\/node|(?:catalog|health)\/(?:service|connect|ingress|checks|node|node-services|state|gateway-services)|coordinate\/node|internal\/ui\/(?:node|gateway-[a-z-]+))\/(?!any)/;

/** The writes that Consul stores again if they change nothing. A server of ours may not: older ones would differ. */
const REWRITTEN = /^(?:query|coordinate|named intention|proxy)$/;
/** Consul renews these by itself, up to half a minute after the write. */
const IN_BACKGROUND = /^\/v1\/agent\/(?:connect\/ca|service)\//;

/** Whether the record behind an answer is as it was. Only these answers have a fixed order. */
function isSame({ before, after }: Outcome, question: Question): boolean {
  if (
    !/^\/v1\/(?:query|coordinate\/node\/[ab]\w+|config\/service-intentions|catalog\/node\/\w+)$/.test(question.target)
  )
    return true;
  const [was, is] = [before, after].map((seen) => seen.get(question)!.body.replaceAll(/"ModifyIndex": ?\d+/g, ""));
  return was === is;
}

/** The findings of one run. */
export class Findings {
  readonly #questions: readonly Question[];
  /** By heading and subject, the kinds of write with their first step. */
  readonly #found = new Map<string, Map<string, Map<string, number>>>();
  /** The certificates and local services that we have renewed, and Consul has not yet. */
  readonly #ahead = new Set<Question>();
  readonly #moved = new Set<string>();
  readonly #totals = { steps: 0, theirMoves: 0, ourMoves: 0, theirReturns: 0, ourReturns: 0 };

  constructor(questions: readonly Question[]) {
    this.#questions = questions;
  }

  add(step: number, { kind }: Write, { ours, consul }: { ours: Outcome; consul: Outcome }): void {
    const obstacle = this.#obstacle(kind, ours, consul);
    if (obstacle !== null) return this.#note(SKIPPED, obstacle, kind, step);
    this.#totals.steps++;
    const isRewrite = REWRITTEN.test(kind) && this.#questions.every((each) => isSame(consul, each));
    for (const question of this.#questions) {
      const was = consul.before.get(question)!;
      const is = consul.after.get(question)!;
      if (was.target !== is.target || was.mark === "" || is.mark === "") continue;
      // Consul stores its own coordinate when it sees fit, and copies a virtual address into a local proxy.
      if (question.route.includes("/coordinate/") && !/^(?:coordinate|delete node)$/.test(kind)) continue;
      if (is.mark.startsWith("hash") && is.body.includes(VIRTUAL) && !was.body.includes(VIRTUAL)) continue;
      const subject = `${question.method} ${question.target}`;
      const theyMove = was.mark !== is.mark;
      const weMove = ours.before.get(question)!.mark !== ours.after.get(question)!.mark;
      const theyReturn = consul.returned.has(question);
      const weReturn = ours.returned.has(question);
      this.#totals.theirMoves += Number(theyMove);
      this.#totals.ourMoves += Number(weMove);
      this.#totals.theirReturns += Number(theyReturn);
      this.#totals.ourReturns += Number(weReturn);
      if (theyMove) this.#moved.add(question.route);
      if (weMove && !theyMove && IN_BACKGROUND.test(question.route)) this.#ahead.add(question);
      if (!theyMove || (!weMove && this.#ahead.delete(question))) continue;
      // The index of queries and coordinates moves even then.
      const isListed = isRewrite && (weMove || !/query|coordinate/.test(kind));
      const isNeighbour = was.body === is.body && BY_NAME.test(question.target);
      const hasNewAddress = question.route.includes("chain") && IN_CHAIN.test(is.body) !== IN_CHAIN.test(was.body);
      if (hasNewAddress && weMove && !weReturn)
        this.#note(SKIPPED, "Consul adds a virtual address to a chain", kind, step);
      else if (isListed && (!weMove || (theyReturn && !weReturn))) this.#note(REWRITE, kind, question.route, step);
      else if (!weMove) this.#note(STILL, subject, kind, step);
      else if (theyReturn && !weReturn) this.#note(isNeighbour ? NEIGHBOUR : HELD, subject, kind, step);
    }
  }

  /** Prints the findings, and returns the number of differences. */
  print(): number {
    for (const heading of [SKIPPED, NEIGHBOUR, REWRITE, STILL, HELD]) {
      const subjects = this.#found.get(heading);
      if (subjects === undefined) continue;
      console.log(`${heading}:`);
      if (heading === NEIGHBOUR) console.log(`  ${subjects.size} reads`);
      else if (heading === REWRITE) for (const [kind, { size }] of subjects) console.log(`  ${kind}: ${size} routes`);
      else
        for (const [subject, kinds] of subjects)
          console.log(`  ${subject}: ${[...kinds].map(([kind, step]) => `${kind} (step ${step})`).join(", ")}`);
    }
    const routes = new Set(this.#questions.map(({ route }) => route));
    console.log(`Consul's index never moved on: ${[...routes].filter((each) => !this.#moved.has(each)).join(", ")}`);
    const { steps, theirMoves, ourMoves, theirReturns, ourReturns } = this.#totals;
    console.log(`${steps} writes, and ${this.#questions.length} reads of ${routes.size} routes after each.`);
    console.log(`Indexes moved ${theirMoves} times in Consul, and ${ourMoves} times in Proconsul.`);
    console.log(`Blocked requests returned ${theirReturns} times in Consul, and ${ourReturns} times in Proconsul.`);
    return (this.#found.get(STILL)?.size ?? 0) + (this.#found.get(HELD)?.size ?? 0);
  }

  /** Why the two agents have not stored the same thing, or null. */
  #obstacle(kind: string, ours: Outcome, consul: Outcome): string | null {
    if (ours.isAccepted !== consul.isAccepted) return `only ${ours.isAccepted ? "Proconsul" : "Consul"} accepts`;
    const gateway = "/v1/catalog/service/exit";
    if (this.#changes(consul, gateway) && !this.#changes(ours, gateway))
      return "Consul writes virtual addresses into a terminating gateway's instance";
    const own = "/v1/catalog/node/n1";
    if (kind.endsWith("config entry") && this.#changes(consul, own) && !this.#changes(ours, own))
      return "Consul writes central defaults into the catalog's copy of a local proxy";
    return null;
  }

  #changes({ before, after }: Outcome, target: string): boolean {
    const question = this.#questions.find((each) => each.target === target)!;
    return before.get(question)!.body !== after.get(question)!.body;
  }

  #note(heading: string, subject: string, kind: string, step: number): void {
    const subjects = this.#found.get(heading) ?? new Map<string, Map<string, number>>();
    const kinds = subjects.get(subject) ?? new Map<string, number>();
    if (!kinds.has(kind)) kinds.set(kind, step);
    this.#found.set(heading, subjects.set(subject, kinds));
  }
}
