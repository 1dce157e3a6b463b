// Commands and a real agent on one virtual clock, with scripted programs.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { ChildHandle, CliIo } from "../../../src/cli/io.ts";
import { FakeIo, oneProcess } from "../../cli/fake-io.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

const STEP_MS = 100;
export const ROOT = { "X-Consul-Token": "root" };

/** A command that runs, and the program that it may start. */
export class Started extends FakeIo {
  code: number | null = null;
  /** What the program's check answers. 0 refuses the connection. */
  health = 0;
  /** Whether the program does not listen at this address. */
  refuses: (host: string) => boolean = () => false;
  words: readonly string[] | null = null;
  readonly killed: string[] = [];
  readonly exit = Promise.withResolvers<{ code: number; failure?: string }>();
  /** Nothing that it does has an effect any more, as after `kill -9`. */
  isDead = false;
  /** Is called before each request to the agent. */
  before: (method: string, url: string) => unknown = () => {};

  supervisor: CliIo["supervisor"] = async () => ({
    whenShellEnds: () => () => {},
    isStuckBehindShell: () => false,
    connect: async (host) => void (await this.answer(host)),
  });

  override async spawn(words: readonly string[]): Promise<ChildHandle> {
    this.words = words;
    const exit = this.exit.promise.then(({ code, failure }) => {
      if (failure === undefined) return { code, signal: null };
      throw new Error("exec", { cause: { code: code === 127 ? "ENOENT" : "", message: failure } });
    });
    return oneProcess(exit, (signal) => void this.killed.push(signal));
  }

  override random(length: number): Uint8Array {
    return crypto.getRandomValues(new Uint8Array(length));
  }

  async answer(host: string): Promise<Response> {
    if (this.health === 0 || this.refuses(host))
      throw Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
    return new Response(null, { status: this.health });
  }
}

export class Stage {
  agent: TestAgent;
  isDown = false;
  readonly #started: Started[] = [];

  constructor(agent: TestAgent) {
    this.agent = agent;
  }

  start(line: string, prepare: (io: Started) => void = () => {}): Started {
    const io = new Started(line.split(" "));
    const fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
      if (!url.includes("/v1/")) return io.answer(new URL(url).hostname);
      await io.before(init.method ?? "GET", url);
      if (io.isDead) return new Promise(() => {});
      if (this.isDown) throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
      return this.agent.running.fetch(new Request(url, init));
    };
    Object.defineProperty(io, "fetch", { value: fetch, configurable: true });
    prepare(io);
    this.#started.push(io);
    void runCli(io).then((code) => (io.code = code));
    return io;
  }

  /** Runs a command to its end. */
  async run(line: string): Promise<Started> {
    const io = this.start(line);
    await this.until(() => io.code !== null);
    return io;
  }

  async advance(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      await this.agent.advance(STEP_MS);
      for (const io of this.#started) io.advance(STEP_MS);
    }
    await this.agent.settle();
  }

  /** Returns the virtual time that it took. */
  async until(holds: () => unknown): Promise<number> {
    for (let ms = 0; ; ms += STEP_MS) {
      await this.agent.settle();
      if (await holds()) return ms;
      assert.ok(ms < 90_000, `never: ${String(holds)}\n${this.#started.map(({ err }) => err).join("")}`);
      await this.advance(STEP_MS);
    }
  }

  async put(path: string, body?: object): Promise<void> {
    const { status, text } = await this.agent.fetch("PUT", `/v1/${path}`, body, ROOT);
    assert.equal(status, 200, text);
    await this.agent.settle();
  }

  /** Registers instances of "web" that pass. */
  async register(...ids: string[]): Promise<void> {
    for (const ID of ids)
      await this.put("agent/service/register", { ID, Name: "web", Check: { TTL: "1h", Status: "passing" } });
  }

  /** The IDs of the instances of "web" in the catalog. */
  async ids(query = "?passing"): Promise<string[]> {
    const entries = (await this.agent.fetch("GET", `/v1/health/service/web${query}`, undefined, ROOT)).json();
    return entries.map(({ Service }: { Service: { ID: string } }) => Service.ID).sort();
  }

  async checkIds(): Promise<string[]> {
    return Object.keys((await this.agent.fetch("GET", "/v1/agent/checks", undefined, ROOT)).json()).sort();
  }

  /** Returns the secret of a new token. */
  async token(Rules: string): Promise<string> {
    const Name = `p${crypto.randomUUID()}`;
    await this.put("acl/policy", { Name, Rules });
    return (await this.agent.fetch("PUT", "/v1/acl/token", { Policies: [{ Name }] }, ROOT)).json().SecretID;
  }
}

export const WITH_ACLS = {
  settings: { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root", agent: "root" } } },
};

export async function stageOf(t: TestContext, options: TestAgentOptions = {}): Promise<Stage> {
  const stage = new Stage(await startTestAgent(options));
  t.after(() => stage.agent.stop());
  return stage;
}
