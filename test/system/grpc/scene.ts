// What the tests with gRPC clients share: servers that say their names, an agent's API, and waiting for every client.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerHttp2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import type { XdsClient } from "../../../src/types/xds.ts";
import { eventually } from "../../support/eventually.ts";
import { childEnvironment, toolCommand } from "../../support/process.ts";
import { type Caller, type Library, startCaller } from "./libraries.ts";

/** Starts a gRPC server that replies with its name, and returns its port. It never answers the method `Hang`. */
export async function startBackend(t: TestContext, name: string): Promise<number> {
  const sessions: ServerHttp2Session[] = [];
  const failed = new Set<string>();
  const server = createServer().on("session", (session) => sessions.push(session));
  server.on("stream", (stream, { ":path": path, "fail-once": id }) => {
    stream.on("error", () => {}).resume();
    if (path === "/t.T/Hang") return;
    const head = { ":status": 200, "content-type": "application/grpc" };
    if (typeof id === "string" && failed.size < failed.add(id).size)
      return stream.respond({ ...head, "grpc-status": 14 }, { endStream: true });
    stream.respond(head, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
    stream.end(Buffer.from([0, 0, 0, 0, name.length, ...Buffer.from(name)]));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const session of sessions) session.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** An agent's HTTP API and command line, with one token. */
export function apiOf(base: string, token = "") {
  const send = async (method: string, path: string, body?: object) => {
    const headers = { "x-consul-token": token };
    const response = await fetch(`${base}/v1/${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
    const text = await response.text();
    assert.equal(response.status, 200, `${path}: ${text}`);
    return JSON.parse(text || "null");
  };
  const run = async (...words: string[]): Promise<string> => {
    const [program, ...first] = toolCommand("node");
    const env = childEnvironment({ CONSUL_HTTP_ADDR: base, CONSUL_HTTP_TOKEN: token });
    return (await promisify(execFile)(program!, [...first, ...words], { env })).stdout;
  };
  const clients = (): Promise<XdsClient[]> => send("GET", "agent/xds/clients");
  return {
    send,
    run,
    clients,
    entry: (Kind: string, Name: string, fields: object) => send("PUT", "config", { Kind, Name, ...fields }),
    register: (Name: string, ID: string, Port: number, more: object = {}) =>
      send("PUT", "agent/service/register", { Name, ID, Port, Address: "127.0.0.1", ...more }),
    maintain: (id: string, enable = true) => send("PUT", `agent/service/maintenance/${id}?enable=${enable}`),
    /** Starts a client of each library, with the output of `xds bootstrap`. */
    async callers(t: TestContext, libraries: readonly Library[], suffix = "", ...flags: string[]): Promise<Caller[]> {
      if (libraries.length === 0) return [];
      const bootstrap = await run("xds", "bootstrap", "-id=NAME", `-token=${token}`, ...flags);
      return libraries.map((library) => {
        const caller = startCaller(library, library + suffix, bootstrap.replace("NAME", library + suffix));
        t.after(() => caller.stop());
        return caller;
      });
    },
    /** Waits until all clients have all that they ask for, then checks that none has ever rejected anything. */
    async assertNothingRejected(): Promise<void> {
      const all = await eventually("every client answers", async () => {
        const rows = await clients();
        return rows.every(({ Resources }) => Resources.every(({ State }) => State !== "pending")) && rows;
      });
      assert.notEqual(all.length, 0);
      assert.deepEqual(
        all.flatMap(({ Name, Resources }) => Resources.filter(({ Error }) => Error).map(({ Error }) => [Name, Error])),
        [],
      );
      const metrics = await fetch(`${base}/v1/agent/metrics?format=prometheus`, {
        headers: { "x-consul-token": token },
      });
      assert.match(await metrics.text(), /xds_server_rejections\S* 0$/m);
    },
  };
}

/** The distinct outcomes, sorted. Of a failure, only the status counts. */
export const distinct = (outcomes: readonly string[]): string =>
  [...new Set(outcomes.map((each) => each.split(" ")[0]))].sort().join();

/** Waits until each caller's calls have exactly these outcomes, such as "a,b" or "!14". */
export async function reach(
  callers: readonly Caller[],
  expected: string,
  service: string,
  metadata?: Record<string, string>,
  method?: string,
): Promise<void> {
  await Promise.all(
    callers.map(async (caller) => {
      let last: string[] = [];
      const holds = async () => distinct((last = await caller.call(service, 12, metadata, method))) === expected;
      await eventually(`${caller.name} reaches ${expected}`, holds).catch((error: Error) => {
        throw new Error(`${error.message}, but ${[...new Set(last)].join()}\n${caller.log()}`);
      });
    }),
  );
}
