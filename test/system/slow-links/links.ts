// Slow, distant and lossy links between the namespaces of a `Network`. All packets from one agent to another pass
// through router-child.ts, so TCP's handshakes, windows and retransmissions are real, and gossip shares the links.
// The test's own requests use the network's bridge, which stays perfect.
import assert from "node:assert/strict";
import { type ChildProcessByStdio, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { runtimeProgram } from "../../support/runtime-program.ts";
import type { Place } from "../clusters/group.ts";
import { whyNoNetwork } from "../clusters/network.ts";

/** Each direction has these properties for itself. The empty object is a perfect link. */
export interface Link {
  /** Kilobits a second, with the headers of IP. */
  readonly kbits?: number;
  /** A packet that would wait longer is dropped. The default is 200. */
  readonly queueMs?: number;
  readonly roundTripMs?: number;
  /** With 100, every hundredth packet is lost. */
  readonly losesOneIn?: number;
}

export const CUT: Link = { losesOneIn: 1 };

/** A new link between two sets of places, or null to ask only for the counts. */
export type Order = { these: readonly number[]; those: readonly number[]; link: Link } | null;

/** An agent, as far as links are concerned. */
interface End {
  readonly host: string;
}

/** The reason why this machine cannot have such links, or false. */
export const skipWithoutLinks = (): string | false =>
  whyNoNetwork() ?? (!existsSync("/dev/net/tun") && "slow links need /dev/net/tun");

let count = 0;

export class Links {
  readonly #places: readonly Place[];
  readonly #router: ChildProcessByStdio<Writable, Readable, null>;
  readonly #replies: AsyncIterator<string>;
  readonly #ended: Promise<unknown>;

  /** Joins all places by perfect links. */
  static async start(places: readonly Place[]): Promise<Links> {
    const devices = places.map(() => `pt${process.pid}n${count++}`);
    const links = new Links(places, devices);
    try {
      await links.#tell(null);
      for (const [at, place] of places.entries()) connect(devices[at]!, place, places);
    } catch (error) {
      await links.stop();
      throw error;
    }
    return links;
  }

  constructor(places: readonly Place[], devices: readonly string[]) {
    const words = places.map(({ address }, at) => `${devices[at]}=${address}`);
    this.#places = places;
    this.#router = spawn(runtimeProgram("bun"), [join(import.meta.dirname, "router-child.ts"), ...words], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#ended = once(this.#router, "close");
    this.#replies = createInterface(this.#router.stdout)[Symbol.asyncIterator]();
    // `#tell` reports a router that has ended.
    this.#router.stdin.on("error", () => {});
    try {
      setPriority(this.#router.pid!, -10);
    } catch {
      // A container may forbid it. Busy agents then delay the links a little.
    }
  }

  /** Puts one link between these agents and those. All their traffic shares it. */
  async between(these: readonly End[], those: readonly End[], link: Link): Promise<void> {
    await this.#tell({ these: these.map((end) => this.#at(end)), those: those.map((end) => this.#at(end)), link });
  }

  /** Gives each pair of these agents a link of its own. */
  async among(ends: readonly End[], link: Link): Promise<void> {
    for (const [at, end] of ends.entries())
      for (const other of ends.slice(at + 1)) await this.between([end], [other], link);
  }

  /** Starts to count the bytes that arrive at `to` from any of `senders`. The result reads the count. */
  async meter(senders: readonly End[], to: End): Promise<() => Promise<number>> {
    const total = async (): Promise<number> => {
      const carried = await this.#tell(null);
      return senders.reduce((sum, from) => sum + carried[this.#at(from)]![this.#at(to)]!, 0);
    };
    const before = await total();
    return async () => (await total()) - before;
  }

  async stop(): Promise<void> {
    this.#router.kill("SIGKILL");
    await this.#ended;
  }

  #at({ host }: End): number {
    return this.#places.findIndex(({ address }) => address === host);
  }

  async #tell(order: Order): Promise<number[][]> {
    this.#router.stdin.write(`${JSON.stringify(order)}\n`);
    const { done, value } = await this.#replies.next();
    assert.ok(!done, "the router has ended");
    return JSON.parse(value) as number[][];
  }
}

/** Moves a device into a place, and sends all that is meant for the other places through it. */
function connect(device: string, place: Place, places: readonly Place[]): void {
  const namespace = place.enter.at(-1)!;
  // CUBIC is the usual default. BBR would keep the queues short by itself.
  const routes = places
    .filter((other) => other !== place)
    .map(({ address }) => `route add ${address}/32 dev ${device} src ${place.address} congctl cubic`);
  execFileSync("ip", ["link", "set", device, "netns", namespace]);
  execFileSync("ip", ["-n", namespace, "-batch", "-"], {
    input: [`link set ${device} txqueuelen 10000 up`, ...routes, ""].join("\n"),
  });
}
