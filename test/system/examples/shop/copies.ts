// The shop's processes. Each reaches the datacenter through a link of its own.
import { freePorts } from "../../../support/ports.ts";
import { runtimeCommand } from "../../../support/process.ts";
import type { Datacenter } from "./datacenters.ts";
import { type Cut, Link } from "./link.ts";
import { accepts, Program } from "./program.ts";
import type { StartWorker } from "./workerd.ts";

export const SERVICES = ["v1", "v2", "jobs"] as const;
export const PARTS = ["gateway", ...SERVICES] as const;
export type Part = (typeof PARTS)[number];

export interface Copy {
  readonly part: Part;
  readonly port: number;
  readonly link: Link;
  readonly program: Program;
  /** It has started, and was not told to end. */
  isLive: boolean;
}

/** A time in which one process says that it led. */
export interface Term {
  readonly copy: Copy;
  readonly fence: number;
  readonly from: number;
  /** Infinity while it lasts. */
  to: number;
}

export class Copies {
  readonly all: Copy[] = [];
  readonly #dir: string;
  readonly #startGateway: StartWorker;
  readonly #datacenter: Datacenter;

  constructor(dir: string, startGateway: StartWorker, datacenter: Datacenter) {
    this.#dir = dir;
    this.#startGateway = startGateway;
    this.#datacenter = datacenter;
  }

  live(...parts: Part[]): Copy[] {
    return this.all.filter(({ part, isLive }) => isLive && parts.includes(part));
  }

  /** Starts a copy at a new address. @param cut the state of its link from the start */
  async start(part: Part, cut?: Cut): Promise<Copy> {
    const link = new Link(this.#datacenter.port);
    await link.open();
    if (cut) link.cut(cut);
    const port = (await freePorts(1))[0]!;
    const variables = { CONSUL_HTTP_ADDR: `http://127.0.0.1:${link.port}`, CONSUL_HTTP_TOKEN: this.#datacenter.token };
    const words = part === "jobs" ? [...runtimeCommand("deno"), "jobs.ts"] : [...runtimeCommand("bun"), "api.ts"];
    const program =
      part === "gateway"
        ? this.#startGateway(port, variables)
        : new Program(words, this.#dir, { ...variables, PORT: String(port), VERSION: part, DENO_NO_UPDATE_CHECK: "1" });
    const copy = { part, port, link, program, isLive: false };
    this.all.push(copy);
    await program.until(`${part} listens`, () => (part === "gateway" ? accepts(port) : /listens/.test(program.log)));
    copy.isLive = true;
    return copy;
  }

  kill(copy: Copy): Promise<unknown> {
    copy.isLive = false;
    return copy.program.kill();
  }

  /** The terms so far, by their start. */
  terms(): Term[] {
    const terms: Term[] = [];
    for (const copy of this.all)
      for (const [, time, fence] of copy.program.log.matchAll(
        /^(\S+) (?:leads with fencing token (\d+)|no longer leads)\n/gm,
      ))
        if (fence) terms.push({ copy, fence: Number(fence), from: Date.parse(time!), to: copy.program.killedAt });
        else terms.at(-1)!.to = Date.parse(time!);
    return terms.sort((a, b) => a.from - b.from);
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map((copy) => this.kill(copy)));
    for (const { link } of this.all) link.cut("refusing");
  }
}
