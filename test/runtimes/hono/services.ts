// Real services for the proxy to call, and a real agent that knows them.
import { createHash } from "node:crypto";
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { startTestAgent, type TestAgent } from "../../../runtimes/testing/index.ts";

export interface Services {
  readonly agent: TestAgent;
  /** The URL of the agent's API. */
  readonly address: string;
  /** The host and port of the instance that works. */
  readonly host: string;
  /** "GET /path" for each request that reached any instance. */
  readonly arrived: string[];
  /** The paths of requests whose connection closed before the reply ended. */
  readonly left: string[];
  /** Ends the replies to /drip. */
  release(): void;
  /** Registers a service whose first request goes to a broken instance. Returns its name. */
  broken(how: "refuses" | "resets" | "busy", isAlone?: boolean): Promise<string>;
  close(): Promise<void>;
}

export const PLAIN_TEXT = "plain text ".repeat(200);
const ENCODERS = { gzip: gzipSync, br: brotliCompressSync, deflate: deflateSync, other: Buffer.from };

export async function startServices(): Promise<Services> {
  const agent = await startTestAgent();
  const arrived: string[] = [];
  const left: string[] = [];
  const dripping: ServerResponse[] = [];
  const closers: (() => Promise<unknown>)[] = [];
  const listen = async (listener: RequestListener): Promise<number> => {
    const server = createServer(listener);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    closers.push(() => new Promise((resolve) => server.close(resolve).closeAllConnections()));
    return (server.address() as AddressInfo).port;
  };
  const instance = (listener: RequestListener): Promise<number> =>
    listen((request, response) => {
      arrived.push(`${request.method} ${request.url}`);
      response.once("close", () => response.writableEnded || left.push(request.url ?? ""));
      listener(request, response);
    });

  const works = await instance((request, response) => {
    const { pathname, searchParams } = new URL(`http://service${request.url}`);
    const value = searchParams.get("value") ?? "";
    switch (pathname.replace(/^\/v2/, "")) {
      case "/hang":
        return;
      case "/drip":
        dripping.push(response);
        return void response.write("first");
      case "/cut":
        if (value !== "") response.setHeader("content-length", value);
        return void response.write("half", () => response.destroy());
      case "/status":
        return void response.writeHead(Number(value)).end();
      case "/redirect":
        return void response.writeHead(302, { location: value }).end();
      case "/encoded": {
        const body = ENCODERS[value as "gzip"](PLAIN_TEXT);
        return void response.writeHead(200, { "content-encoding": value, "content-length": body.length }).end(body);
      }
      case "/headers":
        response.setHeader("set-cookie", ["a=1; Expires=Wed, 01 Jan 2031 00:00:00 GMT", "b=2"]);
        response.writeHead(200, { connection: "X-Hop", "x-hop": "1", "proxy-authenticate": "Basic", "x-kept": "1" });
        return void response.end("ok");
      default:
        return echo(request, response);
    }
  });
  const ports = {
    resets: await instance((request) => request.socket.destroy()),
    busy: await instance((request, response) => request.resume().on("end", () => response.writeHead(503).end("busy"))),
    refuses: await listen(() => {}),
  };
  await closers.pop()?.();
  const api = await listen(async (request, response) => {
    try {
      const answer = await agent.fetch(request.url ?? "/");
      response.writeHead(answer.status, Object.fromEntries(answer.headers));
      for await (const chunk of answer.body ?? []) response.write(chunk);
      response.end();
    } catch {
      response.destroy();
    }
  });

  const register = (Name: string, Port: number, more: object = {}): Promise<void> =>
    agent.client.agent.registerService({ Name, ID: `${Name}-${Port}`, Address: "127.0.0.1", Port, ...more });
  await register("plain", works);
  await register("slow", works);
  await register("based", works, { Address: `http://127.0.0.1:${works}/v2` });
  let count = 0;
  return {
    agent,
    address: `http://127.0.0.1:${api}`,
    host: `127.0.0.1:${works}`,
    arrived,
    left,
    release: () => dripping.splice(0).forEach((response) => response.end("last")),
    async broken(how, isAlone = false) {
      const name = `${how}-${(count += 1)}`;
      // The gateway prefers its own zone.
      await register(name, ports[how], { Meta: { zone: "near" } });
      if (!isAlone) await register(name, works, { Meta: { zone: "far" } });
      return name;
    },
    async close() {
      await agent.close();
      await Promise.all(closers.map((close) => close()));
    },
  };
}

/** Answers with what arrived. */
function echo(request: IncomingMessage, response: ServerResponse): void {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.on("end", () => {
    const { method, url, headers } = request;
    const bytes = Buffer.concat(chunks);
    const hash = createHash("sha256").update(bytes).digest("hex");
    response.end(JSON.stringify({ method, url, headers, hash, body: bytes.subarray(0, 1000).toString() }));
  });
}
