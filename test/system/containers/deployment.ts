// Runs an example's containers as an engine or a kubelet would, with an app that uses them and a stranger who tries to.
import assert from "node:assert/strict";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { eventually, pace } from "../../support/eventually.ts";
import { CLIENT_AGENT, type Example, type Unit } from "./examples.ts";
import { type Container, Engine } from "./image.ts";

/** The places in the network. Those before are the servers'. */
export const CLIENT = 5;
const APP = 6;
/** The places of the example's own app. */
export const WEBS = [7, 8, 9] as const;
const PLACES = 10;
/** A person on the host, whom the image does not know. */
const OPERATOR = 1234;

const APP_PROGRAM = `
import { createClient } from "/opt/project/dist/client.js";
const clients = JSON.parse(process.env.ADDRESSES).map((addresses) => createClient({ addresses, token: process.env.TOKEN }));
for (let round = 0; ; round++) {
  try {
    for (const { kv } of clients) {
      await kv.put("app/round", String(round));
      const found = new TextDecoder().decode((await kv.get("app/round")).value?.Value);
      if (found !== String(round)) throw new Error("read " + found + " in round " + round);
    }
    console.log("ok");
  } catch (error) {
    console.log("failed: " + error.message);
  }
  await new Promise((resolve) => setTimeout(resolve, 100));
}`;

/** What a stranger asks for. Each must be refused, or answered with nothing. */
const ATTEMPTS = [
  "PUT /v1/acl/bootstrap",
  "PUT /v1/kv/stranger",
  "GET /v1/kv/colour?stale",
  "GET /v1/catalog/nodes?stale",
  "GET /v1/agent/self",
  "GET /v1/snapshot?stale",
];

export class Deployment {
  readonly engine: Engine;
  /** The folder with the secrets that containers get when they start. */
  secrets = "";
  /** The stranger's requests that got something, and the number that an agent refused. */
  readonly stranger = { got: [] as string[], refused: 0 };
  readonly #example: Example;
  readonly #units = new Map<number, Unit>();
  readonly #data = new Map<number, string>();
  readonly #running = new Map<number, Container>();
  readonly #ready = new Set<number>();
  #app: Container | undefined;

  constructor(t: TestContext, example: Example) {
    const over = new AbortController();
    t.after(() => over.abort());
    this.engine = new Engine(t, Array<string>(PLACES).fill("nobody"));
    this.#example = example;
    this.#units.set(CLIENT, CLIENT_AGENT);
    for (const [at, place] of WEBS.entries()) this.#units.set(place, example.web(at + 1));
    this.scale(3);
    void this.#pry(over.signal);
  }

  /** Edits the file. Running containers stay as they are. */
  scale(count: number): void {
    for (const [at, unit] of this.#example.servers(count).entries()) this.#units.set(at, unit);
  }

  at(place: number): Container {
    return this.#running.get(place)!;
  }

  /** The folder in which a container keeps its data, or the example's app has its token. */
  volumeOf(place: number): string {
    return this.#data.get(place)!;
  }

  /** Makes the first secrets with the image, as someone does who has installed nothing else. */
  async createSecrets(): Promise<void> {
    const out = this.engine.volume({}, `${OPERATOR}:${OPERATOR}`);
    const command = "secrets create /out/secrets";
    const run = this.engine.run({ command, user: OPERATOR, isHardened: true, volumes: { "/out": out } });
    assert.equal(await run.ended, 0, run.log);
    this.secrets = join(out, "secrets");
  }

  /** Runs a command with the management token in the first server, whose data directory is the only writable place. */
  async manage(...words: readonly string[]): Promise<string> {
    const out = await this.at(0).exec(["proconsul", ...words], this.asManager);
    return out ?? assert.fail(`${words.join(" ")}\n${this.at(0).lastFailure}\n${this.logs}`);
  }

  get asManager(): Record<string, string> {
    return { CONSUL_HTTP_TOKEN: fs.readFileSync(join(this.secrets, "management.token"), "utf8").trim() };
  }

  /** Runs lines of the manual on the host, as the owner of the secrets, beside their folder. */
  async onHost(script: string): Promise<void> {
    const { address } = this.at(0);
    const run = this.engine.run({
      entry: ["bash", "-euo", "pipefail", "-c", `cd /host; umask 077; ${script}`],
      user: OPERATOR,
      place: APP,
      volumes: { "/host": dirname(this.secrets) },
      env: {
        CONSUL_HTTP_ADDR: `https://${address}:8501`,
        CONSUL_CACERT: "secrets/agent-ca.pem",
        CONSUL_HTTP_TOKEN_FILE: "secrets/management.token",
      },
    });
    assert.equal(await run.ended, 0, `${script}\n${run.log}\n${this.logs}`);
  }

  /** Moves a file or folder out of the first server's data directory, and returns its new path. */
  takeOut(name: string): string {
    const path = join(this.engine.volume(), name);
    fs.renameSync(join(this.#data.get(0)!, name), path);
    return path;
  }

  putIn(path: string, name: string): void {
    fs.copyFileSync(path, join(this.#data.get(0)!, name));
  }

  /** Starts containers, each in a new network namespace and at a new address. */
  start(...places: readonly number[]): void {
    const { engine, secrets } = this;
    for (const place of places) {
      const unit = this.#units.get(place)!;
      if (!this.#data.has(place)) this.#data.set(place, unit.newVolume(engine, secrets));
      engine.network.renew(place);
      engine.network.move(place);
      const { address } = engine.network.places[place]!;
      const options = unit.options({ engine, secrets, address, data: this.#data.get(place)! });
      this.#running.set(place, engine.run({ ...options, place }));
    }
    this.#publish();
  }

  /** Waits until their probes pass. */
  async ready(...places: readonly number[]): Promise<void> {
    for (const place of places) {
      const container = this.at(place);
      const { readiness } = this.#units.get(place)!;
      let hasEnded = false;
      void container.ended.then(() => (hasEnded = true));
      await eventually(
        () => `the readiness of ${place}: ${container.lastFailure}\n${this.logs}`,
        async () => hasEnded || (await container.exec(readiness)) !== null,
      );
      assert.ok(!hasEnded, container.log);
      this.#ready.add(place);
      this.#publish();
    }
  }

  /** Waits until nothing would restart it, and returns whether it is ready as well. */
  async live(place: number): Promise<boolean> {
    const { probedPorts, readiness } = this.#units.get(place)!;
    const container = this.at(place);
    for (const port of [8501, ...probedPorts])
      await container.untilWorks(["bash", "-c", `: </dev/tcp/${container.address}/${port}`]);
    return (await container.exec(readiness)) !== null;
  }

  async stop(signal: NodeJS.Signals, ...places: readonly number[]): Promise<void> {
    for (const place of places) this.#ready.delete(place);
    this.#publish();
    await Promise.all(places.map((place) => this.at(place).stop(signal)));
    for (const place of places) this.#running.delete(place);
    this.#publish();
  }

  wipe(...places: readonly number[]): void {
    for (const place of places) this.#data.delete(place);
  }

  /** Replaces one container after the other, and waits for nothing but its probe. */
  async roll(...places: readonly number[]): Promise<void> {
    for (const place of places) {
      await this.stop("SIGTERM", place);
      this.start(place);
      await this.ready(place);
    }
  }

  /** @param program prints "ok" for each round that works */
  startApp(TOKEN: string, program: string = APP_PROGRAM): void {
    const files = { "app.mjs": program, "ca.pem": fs.readFileSync(join(this.secrets, "agent-ca.pem"), "utf8") };
    this.#app = this.engine.run({
      command: "/opt/node /app/app.mjs",
      place: APP,
      volumes: { "/app": this.engine.volume(files) },
      env: { TOKEN, ADDRESSES: JSON.stringify(this.#example.addresses), NODE_EXTRA_CA_CERTS: "/app/ca.pem" },
    });
  }

  /** Waits until the app works, makes the change, and asserts that the app saw no error until it worked again. */
  async unnoticed(change: () => Promise<void>): Promise<void> {
    const app = this.#app!;
    const works = async (): Promise<void> => {
      const from = app.log.length;
      await eventually(
        () => `a round of the app\n${app.log.slice(-2000)}\n${this.logs}`,
        () => app.log.includes("ok\nok\n", from),
      );
    };
    await works();
    const from = app.log.length;
    await change();
    await works();
    assert.equal(
      app.log.slice(from).replaceAll("ok\n", ""),
      "",
      `${app.log.slice(from).replaceAll("ok\n", "")}${this.logs}`,
    );
  }

  get logs(): string {
    return Array.from(this.#running, ([place, { log }]) => `--- ${place}\n${log.slice(-3000)}`).join("\n");
  }

  #publish(): void {
    // Only the Compose file has a client agent. It finds the manifest's servers under the names that it knows.
    const names = Array.from({ length: PLACES }, (_, place) => {
      const unit = this.#units.get(place);
      if (!unit || !this.#running.has(place)) return [];
      const known = place < CLIENT ? [`server${place + 1}`] : [];
      return [...new Set([...unit.names, ...known, ...(this.#ready.has(place) ? unit.readyNames : [])])];
    });
    this.engine.resolve(names);
  }

  async #pry(over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      const origins = [...this.#running.values()].flatMap(({ address }) => [
        `http://${address}:8500`,
        `https://${address}:8501`,
      ]);
      await Promise.all(origins.map((origin) => this.#tryAll(origin)));
      await pace(200);
    }
  }

  async #tryAll(origin: string): Promise<void> {
    const isPlain = origin.startsWith("http:");
    const transport = isPlain ? http : https;
    const agent = new transport.Agent({ keepAlive: true, rejectUnauthorized: false });
    const attempt = (line: string): Promise<void> =>
      new Promise((resolve) => {
        const [method, path] = line.split(" ");
        const request = transport.request(origin + path, { method, agent }, (reply) => {
          let body = "";
          reply.on("error", () => {}).on("data", (chunk) => (body += chunk));
          reply.on("close", () => {
            if (isPlain || (reply.statusCode! < 400 && !/^(\[\])?\s*$/.test(body)))
              this.stranger.got.push(`${origin} ${line}: ${reply.statusCode} ${body.slice(0, 200)}`);
            else this.stranger.refused++;
          });
        });
        // It does not wait for an answer, but a late one counts: an agent holds requests until it has a leader.
        request.on("error", () => {}).on("close", resolve);
        request.end();
        void pace(300).then(resolve);
      });
    for (const line of ATTEMPTS) await attempt(line);
    setTimeout(() => agent.destroy(), 10_000).unref();
  }
}
