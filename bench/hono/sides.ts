// The apps that bench/hono.ts compares, and the way it compares them.
import { Hono } from "hono";
import { consul, rateLimit } from "../../runtimes/hono/index.ts";
import type { Client } from "../../src/client/index.ts";

const SIDES = ["bare", "api", "by hand", "limiter, allowed", "limiter, refused", "discover"] as const;
/** One of the apps. */
export type Side = (typeof SIDES)[number];
/** Sends requests to an app, one after the other. */
export type Load = (side: Side, count: number) => Promise<void>;

/** The medians over the rounds. */
export interface Row {
  readonly side: Side;
  /** The CPU time of a request. */
  readonly us: number;
  /** That time over the bare app's in the same round. */
  readonly ratio: number;
}

const TARGET = "http://localhost/consul/v1/kv/flag?raw";
const SLICE_US = 40_000;
const WARM_UP_ROUNDS = 30;
const ROUNDS = 21;

/**
 * Builds the apps. All of them get the same request, and all but the one that refuses give the same reply.
 * @param mounted the result of `api`
 * @param byHand an app that serves the API below /consul without `api`
 */
export async function loadOf(client: Client, mounted: Hono, byHand: Hono, env: object): Promise<Load> {
  await client.kv.put("flag", "on");
  await client.agent.registerService({ Name: "web", Address: "web.invalid", Port: 443 });
  const limited = (limit: number): Hono =>
    new Hono()
      .use(consul(client), rateLimit({ prefix: `limits/${limit}/`, limit, windowMs: 3_600_000, key: () => "one" }))
      .get("/consul/*", (c) => c.text("on"));
  // The instance answers at once, without a socket.
  const fetch = async (): Promise<Response> => new Response("on");
  const apps: Record<Side, Hono> = {
    bare: new Hono().get("/consul/*", (c) => c.text("on")),
    api: new Hono().route("/consul", mounted),
    "by hand": byHand,
    "limiter, allowed": limited(1e9),
    "limiter, refused": limited(1),
    discover: new Hono()
      .use(consul(client))
      .get("/consul/*", (c) => c.var.consul.discover("web", { fetch }).fetch("/")),
  };
  await apps["limiter, refused"].request(TARGET);
  return async (side, count) => {
    for (let sent = 0; sent < count; sent += 1) {
      const response = await apps[side].fetch(new Request(TARGET), env);
      const text = await response.text();
      if (side === "limiter, refused" ? response.status !== 429 : text !== "on") throw new Error(`${side}: ${text}`);
    }
  };
}

const median = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

/** Loads the sides in turn, each for a slice. Warming up also finds out how many requests fill one. */
export async function compare(cpuUs: () => number, load: Load): Promise<Row[]> {
  const counts = SIDES.map(() => 10);
  const rounds: number[][] = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    const costs: number[] = [];
    for (const [at, side] of SIDES.entries()) {
      const count = counts[at]!;
      const beforeUs = cpuUs();
      await load(side, count);
      costs.push((cpuUs() - beforeUs) / count);
      if (round < 0) counts[at] = Math.min(4 * count, Math.ceil(SLICE_US / costs[at]!));
    }
    if (round >= 0) rounds.push(costs);
  }
  return SIDES.map((side, at) => ({
    side,
    us: median(rounds.map((costs) => costs[at]!)),
    ratio: median(rounds.map((costs) => costs[at]! / costs[0]!)),
  }));
}
