// Steady requests to the shop. It stands in for Cloudflare's network, so it sends each to one live gateway, and once.
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { Random } from "../../../../src/util/random.ts";
import { pace } from "../../../support/eventually.ts";
import type { Copies, Copy } from "./copies.ts";

/** Decides which gateway gets each request. */
export const SEED = 1;
const READ_EVERY_MS = 50;
const READS = ["/api/products", "/jobs/status", "/api/products", "/checkout"];
const TILLS = 4;
const SELL_EVERY_MS = 400;
const ANSWER_MS = 30_000;

export interface Sent {
  readonly gateway: Copy;
  readonly path: string;
  readonly from: number;
  /** Infinity while it is in flight. */
  to: number;
  /** 0 if no whole answer came. */
  status: number;
  body: string;
}

export class Traffic {
  readonly sent: Sent[] = [];
  /** For each till, how many of its sales were confirmed. */
  readonly sold: number[] = Array.from({ length: TILLS }, () => 0);
  readonly #random = new Random(SEED);
  readonly #copies: Copies;
  readonly #loops: Promise<void>[];
  /** When the datacenter was out of the gateways' reach. */
  readonly #outages: { from: number; to: number }[] = [];
  #isOver = false;

  constructor(copies: Copies) {
    this.#copies = copies;
    this.#loops = [this.#read(), ...this.sold.map((_, till) => this.#sell(till))];
  }

  /** Runs `during`, in which no sale can be counted. */
  async outage(during: () => Promise<unknown>): Promise<void> {
    const outage = { from: Date.now(), to: Infinity };
    this.#outages.push(outage);
    await during();
    outage.to = Date.now();
  }

  /**
   * The requests that failed without an excuse. There are two: a request was in flight at a gateway when that was
   * killed, or a sale was refused with 503 and met an outage. The death of a service excuses nothing.
   */
  failures(): Sent[] {
    return this.sent.filter(({ gateway, path, from, to, status }) => {
      if (status === 200 || to === Infinity) return false;
      const { killedAt } = gateway.program;
      if (status === 0) return !(gateway.isLive === false && from <= killedAt && killedAt <= to);
      const metOutage = this.#outages.some((outage) => from <= outage.to && outage.from <= to);
      return !(status === 503 && path.startsWith("/tills/") && metOutage);
    });
  }

  /** The answers to the requests below `path` that began after `since`. */
  answers(path: string, since: number): { gateway: Copy; port?: number; version?: string; checkout?: string }[] {
    return this.sent
      .filter((each) => each.status === 200 && each.from > since && each.path.startsWith(path))
      .map(({ gateway, body }) => ({ gateway, ...JSON.parse(body) }));
  }

  /** Each till first gets its last sale confirmed, if a gateway is left. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  /** Reads do not wait for each other, so a slow answer hides no failure. */
  async #read(): Promise<void> {
    const all: Promise<unknown>[] = [];
    while (!this.#isOver) {
      all.push(this.#send("GET", READS[all.length % READS.length]!));
      await pace(READ_EVERY_MS);
    }
    await Promise.all(all);
  }

  async #sell(till: number): Promise<void> {
    let isConfirmed = true;
    while (!this.#isOver || (!isConfirmed && this.#copies.live("gateway").length > 0)) {
      isConfirmed = await this.#send("PUT", `/tills/${till}/sales/${this.sold[till]! + 1}`);
      if (isConfirmed) this.sold[till]! += 1;
      await pace(SELL_EVERY_MS);
    }
  }

  async #send(method: string, path: string): Promise<boolean> {
    const gateways = this.#copies.live("gateway");
    const gateway = gateways[this.#random.below(gateways.length)];
    if (gateway === undefined) return false;
    const sent: Sent = { gateway, path, from: Date.now(), to: Infinity, status: 0, body: "" };
    this.sent.push(sent);
    const options = { host: "127.0.0.1", port: gateway.port, method, path, agent: false };
    const [status, body] = await new Promise<[number, string]>((resolve, reject) =>
      request({ ...options, signal: AbortSignal.timeout(ANSWER_MS) }, (reply) =>
        text(reply).then((whole) => resolve([reply.statusCode!, whole]), reject),
      )
        .on("error", reject)
        .end(),
    ).catch((error) => [0, String(error)]);
    Object.assign(sent, { status, body, to: Date.now() });
    return status === 200;
  }
}
