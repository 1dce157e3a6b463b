// What happens to the shop, step by step, and what must hold after each step.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, createClient, json } from "../../../../src/client/index.ts";
import { eventually, pace, WAIT_MS_MAX, within } from "../../../support/eventually.ts";
import { type Copies, type Copy, type Part, PARTS, SERVICES, type Term } from "./copies.ts";
import type { Datacenter } from "./datacenters.ts";
import { type Cut, Link } from "./link.ts";
import { Traffic } from "./traffic.ts";
import { assertUnlessBusy, inTime } from "../../../support/time-bounds.ts";

/** The default for sessions and for heartbeats. */
const TTL_MS = 15_000;
/** What a busy machine may add to a bound. */
const SLACK_MS = 10_000;
/** A dead leader's session lasts two TTLs. The lock delay follows, and the next copy asks every 5 s. */
const SUCCESSION_MS = 2 * TTL_MS + 15_000 + 5_000;
/** The longest pause of a client that has failed for a long time. */
const BACKOFF_MS = 30_000;
const OUTAGE_MS = 60_000;

export class Day {
  readonly #copies: Copies;
  readonly #datacenter: Datacenter;
  readonly #consul: Client;
  /** The test's own watch is cut off too, or it would keep a Worker's object awake. */
  readonly #watchLink: Link;
  readonly #over = new AbortController();
  /** The reports in the order in which they were stored. */
  readonly #reports: { fence: string; sales: number; at: string }[] = [];
  #traffic!: Traffic;
  #flagSeenAt = Infinity;
  /** So that a step fails only for its own requests. */
  readonly #reported = new Set<unknown>();

  constructor(copies: Copies, datacenter: Datacenter) {
    this.#copies = copies;
    this.#datacenter = datacenter;
    this.#consul = createClient({ address: `http://127.0.0.1:${datacenter.port}`, token: datacenter.token });
    this.#watchLink = new Link(datacenter.port);
  }

  async open(): Promise<void> {
    await this.#watchLink.open();
    void this.#watchReports();
    await Promise.all([...PARTS, ...PARTS].map((part) => this.#copies.start(part)));
    await this.#onlyLiveCopiesPass(SLACK_MS);
    this.#traffic = new Traffic(this.#copies);
    await Promise.all([this.#leader(SLACK_MS), this.#allServe()]);
    assert.deepEqual(new Set(this.#traffic.answers("/checkout", 0).map((each) => each.checkout)), new Set(["old"]));
    await this.#consul.kv.put("shop/new-checkout", "true");
  }

  async interruptBriefly(): Promise<void> {
    const before = await this.#leader(SLACK_MS);
    for (const how of ["refusing", "silent"] as const) {
      await this.#traffic.outage(async () => {
        for (const link of this.#links()) link.cut(how);
        await sleep(1_000);
        await Promise.all(this.#links().map((link) => link.open()));
      });
      await this.#leader(SLACK_MS);
    }
    for (const end of [this.#datacenter.stop, this.#datacenter.kill]) {
      // After a renewal, the restart has a whole TTL, which is enough on a busy machine too.
      await this.#renewal(before);
      await this.#traffic.outage(() => end().then(this.#datacenter.start));
    }
    await this.#renewal(before);
    await this.#leader(SLACK_MS);
    assert.deepEqual(
      this.#copies.terms().map(({ fence, to }) => [fence, to]),
      [[before.fence, Infinity]],
    );
    const sawFlag = (gateway: Copy): boolean =>
      this.#traffic.answers("/checkout", 0).findLast((each) => each.gateway === gateway)?.checkout === "new";
    await eventually("each gateway has the new flag", () => this.#copies.live("gateway").every(sawFlag));
    this.#flagSeenAt = Date.now();
    const versions = this.#traffic.answers("/api/", 0).map(({ version }) => version);
    const share = versions.filter((version) => version === "v2").length / versions.length;
    assert.ok(share > 0.04 && share < 0.4, `the canary got ${share} of ${versions.length} requests, and not a fifth`);
  }

  /** The datacenter applies the write, and the gateway never hears of it. */
  async loseReplies(): Promise<void> {
    for (const { link } of this.#copies.live("gateway"))
      for (let count = 0; count < 3; count++) {
        const since = Date.now();
        await this.#traffic.outage(() =>
          bounded("a sale", link.nextReply(/^PUT \/v1\/(?:once\/)?kv\/shop\/sales/, true), SLACK_MS),
        );
        const isRefused = () => this.#traffic.sent.some(({ status, to }) => status === 503 && to >= since);
        await eventually("a till must send its sale again", isRefused);
      }
  }

  async deploy(): Promise<void> {
    const roll = async (old: readonly Copy[]): Promise<void> => {
      const ends: Promise<void>[] = [];
      for (const copy of old) {
        await this.#copies.start(copy.part);
        ends.push(this.#retire(copy));
      }
      await Promise.all(ends);
    };
    // The old gateways must follow the services to their new addresses.
    await Promise.all(SERVICES.map((part) => roll(this.#copies.live(part))));
    await this.#onlyLiveCopiesPass(SLACK_MS);
    await roll(this.#copies.live("gateway"));
    await Promise.all([this.#leader(SLACK_MS), this.#allServe()]);
    const terms = this.#copies.terms();
    for (const [at, { from }] of terms.slice(1).entries())
      assertUnlessBusy(from - terms[at]!.to < SLACK_MS, "a leader that is stopped hands over at once");
  }

  /** @returns how long nobody led */
  async kill(): Promise<number> {
    const { copy: leader } = await this.#leader(SLACK_MS);
    const dead = [leader, this.#copies.live("v1")[0]!, this.#copies.live("v2")[0]!];
    await Promise.all(dead.map((copy) => this.#copies.kill(copy)));
    await this.#onlyLiveCopiesPass(TTL_MS + SLACK_MS);
    // Now the canary has no copy left, and for one TTL the datacenter does not know.
    await this.#copies.kill(this.#copies.live("v2")[0]!);
    await this.#copies.kill(this.#copies.live("gateway")[0]!);
    await this.#copies.start("gateway");
    await this.#onlyLiveCopiesPass(TTL_MS + SLACK_MS);
    await Promise.all((["v1", "v2", "v2", "jobs"] as const).map((part) => this.#copies.start(part)));
    const [next] = await Promise.all([this.#leader(SUCCESSION_MS), this.#allServe()]);
    const gapMs = next.from - leader.program.killedAt;
    assertUnlessBusy(gapMs < SUCCESSION_MS + SLACK_MS, `nobody led for ${gapMs} ms`);
    return gapMs;
  }

  /**
   * One copy of each part is refused, and the other hears nothing.
   * @param leaders which of the two the leader gets
   * @returns how long after the outage nobody led
   */
  async cutOff(leaders: Cut): Promise<number> {
    const { copy: leader, fence } = await this.#leader(SLACK_MS);
    const others: Cut = leaders === "silent" ? "refusing" : "silent";
    // The leader's next request is the write of its report, so a silent link holds that back.
    await bounded("the leader reads the sales", leader.link.nextReply(/^GET \/v1\/kv\/shop\/sales/), SLACK_MS);
    await this.#traffic.outage(async () => {
      const minute = sleep(OUTAGE_MS);
      this.#watchLink.cut("refusing");
      for (const part of PARTS)
        for (const [at, copy] of this.#copies.live(part).entries())
          copy.link.cut((part === "jobs" ? copy === leader : at === 0) ? leaders : others);
      const hasEnded = () => this.#copies.terms().every(({ to }) => to < Infinity);
      await within(TTL_MS + SLACK_MS, "the leader gives up", hasEnded);
      // The gateways must fail over by themselves. The new copies can only register later.
      await Promise.all(this.#copies.live("v2").map((copy) => this.#copies.kill(copy)));
      await Promise.all([this.#copies.start("v2", "refusing"), this.#copies.start("v2", "silent")]);
      await minute;
      await Promise.all(this.#links().map((link) => link !== leader.link && link.open()));
    });
    const backAt = Date.now();
    // What the former leader had sent arrives only when another leads.
    const next = await this.#leader(BACKOFF_MS + SLACK_MS);
    assert.ok(next.fence > fence && next.copy !== leader);
    await leader.link.open();
    await this.#leader(SLACK_MS);
    await this.#onlyLiveCopiesPass(TTL_MS + SLACK_MS);
    await this.#allServe();
    return next.from - backAt;
  }

  /** @returns the number of requests and of sales */
  async count(): Promise<{ requests: number; sales: number }> {
    await bounded("the last sales", this.#traffic.stop(), 60_000);
    const { sold, sent } = this.#traffic;
    const count = sold.reduce((sum, each) => sum + each);
    assertUnlessBusy(Math.min(...sold) >= 20, `the tills sold only ${sold.join()}`);
    assert.deepEqual((await this.#consul.kv.entry("shop/sales", json()).get()).value, { count, last: { ...sold } });
    await eventually("the report has all sales", () => this.#reports.at(-1)?.sales === count);
    return { requests: sent.length, sales: count };
  }

  /** What must hold at any time. */
  check(): void {
    const failures = this.#traffic.failures().filter((each) => !this.#reported.has(each));
    for (const each of failures) this.#reported.add(each);
    const lines = failures.map(
      ({ gateway, path, from, to, status, body }) =>
        `${new Date(from).toISOString()} :${gateway.port}${path}: ${status} ${body.trim()} after ${to - from} ms`,
    );
    assert.ok(lines.length === 0, `${lines.length} requests failed:\n${lines.slice(0, 20).join("\n")}`);
    assert.ok(this.#traffic.answers("/checkout", this.#flagSeenAt).every(({ checkout }) => checkout === "new"));

    const terms = this.#copies.terms();
    for (const [at, { from, fence }] of terms.slice(1).entries()) {
      const before = terms[at]!;
      assert.ok(before.to <= from, `fences ${before.fence} and ${fence} led at the same time`);
      assert.ok(before.fence < fence, `fence ${fence} came after ${before.fence}`);
    }
    const fences = this.#reports.map(({ fence }) => Number(fence));
    assert.ok(
      fences.every((fence, at) => fence >= (fences[at - 1] ?? 0)),
      `a former leader wrote a report: ${fences.join()}`,
    );
  }

  async close(): Promise<void> {
    this.#over.abort();
    this.#watchLink.cut("refusing");
    await Promise.all([this.#traffic?.stop(), this.#copies.close(), this.#datacenter.kill()]);
  }

  #links(): Link[] {
    return [this.#watchLink, ...this.#copies.live(...PARTS).map(({ link }) => link)];
  }

  #renewal({ copy }: Term): Promise<void> {
    return bounded(
      "the leader renews its session",
      copy.link.nextReply(/^PUT \/v1\/session\/renew/),
      TTL_MS + SLACK_MS,
    );
  }

  /** Waits until a process says that it leads, and a new report with its fence is stored. */
  #leader(withinMs: number): Promise<Term> {
    const seen = this.#reports.length;
    const working = (): Term | undefined => {
      const fence = Number(this.#reports.slice(seen).at(-1)?.fence);
      return this.#copies.terms().find((term) => term.to === Infinity && term.fence === fence);
    };
    return within(withinMs, "a leader writes a report", working);
  }

  async #retire(copy: Copy): Promise<void> {
    copy.isLive = false;
    // Cloudflare lets the requests of an old version finish.
    const isIdle = () => this.#traffic.sent.every(({ gateway, to }) => gateway !== copy || to < Infinity);
    await eventually("its requests end", isIdle);
    assert.equal(await copy.program.stop(), 0, `${copy.part} did not end by itself:\n${copy.program.log}`);
  }

  async #onlyLiveCopiesPass(withinMs: number): Promise<void> {
    const live = this.#copies.live(...SERVICES).map(({ port }) => port);
    let passing: number[] = [];
    const agree = async (): Promise<boolean> => {
      await sleep(200);
      const reads = await Promise.all(
        ["api", "jobs"].map((name) => this.#consul.health.service(name, { passing: true })),
      );
      passing = reads.flatMap(({ value }) => value.map(({ Service }) => Service.Port));
      return passing.sort().join() === live.sort().join();
    };
    await within(withinMs, "the live copies pass", agree).catch((error) =>
      assert.fail(`${error.message}. Live: ${live.join()}. Passing: ${passing.join()}.`),
    );
  }

  /**
   * Waits until each gateway has reached each part, and has read the flag: in an outage it serves only what it knows.
   * The balancer may prefer one copy of a part for long.
   */
  async #allServe(): Promise<void> {
    const since = Date.now();
    const haveServed = async (): Promise<boolean> => {
      await sleep(200);
      const answers = this.#traffic.answers("/", since);
      const reaches = (gateway: Copy, part: Part): boolean =>
        this.#copies
          .live(part)
          .some(({ port }) => answers.some((each) => each.gateway === gateway && each.port === port));
      const hasFlag = (gateway: Copy): boolean => answers.some((each) => each.gateway === gateway && each.checkout);
      return this.#copies
        .live("gateway")
        .every((gateway) => hasFlag(gateway) && SERVICES.every((part) => reaches(gateway, part)));
    };
    await within(BACKOFF_MS + 2 * SLACK_MS, "each gateway has the flag, and reaches each part", haveServed);
  }

  async #watchReports(): Promise<void> {
    const { signal } = this.#over;
    const { kv } = createClient({ address: `http://127.0.0.1:${this.#watchLink.port}`, token: this.#datacenter.token });
    let index: number | bigint = 0;
    while (!signal.aborted)
      try {
        const { value, modifyIndex } = await kv.entry("shop/report", json<never>()).get({ index, wait: "5s", signal });
        if (value === null) await pace(200);
        else if (modifyIndex !== index) this.#reports.push(value);
        index = modifyIndex;
      } catch {
        await pace(200);
      }
  }
}

async function bounded(what: string, promise: Promise<unknown>, withinMs: number): Promise<void> {
  const late = sleep(WAIT_MS_MAX, true, { ref: false });
  assert.ok(
    !(await Promise.race([inTime(withinMs, what, promise).then(() => false), late])),
    `not within ${WAIT_MS_MAX} ms: ${what}`,
  );
}
