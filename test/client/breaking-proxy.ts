// A server in front of an agent, which breaks the connection of one write.
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { TestAgent } from "../../runtimes/testing/index.ts";
import { freePorts } from "../support/ports.ts";

/** The first two lose the write, and the others its reply. */
export const MOMENTS = ["before the body", "before the write", "after the write", "during the reply"] as const;

/** Which write to break, counted from 0, and when. */
export interface Plan {
  nth: number;
  moment: (typeof MOMENTS)[number];
}

/**
 * `GET /plan?JSON` sets the plan, and returns the writes that have arrived under the last one. `GET /hang-up` closes
 * its connection soon after the reply. `/307/PATH` and the like redirect to `/PATH`, and higher statuses refuse chunks
 * and a DELETE with a body. `/see-other` takes a write, and redirects to a closed port.
 */
export async function breakingProxy(agent: TestAgent): Promise<{ address: string; close(): void }> {
  const [closedPort] = await freePorts(1);
  let plan: Plan | null = null;
  let writes: string[] = [];
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<unknown> => {
    const { method, socket, url = "" } = request;
    if (url.startsWith("/plan?")) {
      response.end(JSON.stringify(writes));
      plan = JSON.parse(decodeURIComponent(url.slice(6)));
      return (writes = []);
    }
    if (url === "/hang-up") return response.end(() => setTimeout(() => socket.destroy(), 100));
    if (url === "/see-other") {
      writes.push(`${method} ${url}`);
      return response.writeHead(303, { location: `http://127.0.0.1:${closedPort}/` }).end();
    }
    const [, status, path = url] = /^\/(\d+)(.*)/.exec(url) ?? [];
    const { "transfer-encoding": chunks, "content-length": length } = request.headers;
    const hasOddBody = chunks || (method === "DELETE" && Number(length) > 0);
    if (status && (+status < 400 || hasOddBody)) return response.writeHead(+status, { location: path }).end();

    const moment = method !== "GET" && writes.push(`${method} ${path}`) - 1 === plan?.nth && plan.moment;
    if (moment === "before the body") return socket.resetAndDestroy();
    const body = method === "GET" ? null : new Uint8Array(await buffer(request));
    if (moment === "before the write") return socket.destroy();
    // These would stop the agent, or send it to another.
    const isSkipped = /agent\/(leave|join)/.test(path);
    const reply = isSkipped ? new Response() : await agent.fetch(path, { method, body });
    const text = await reply.text();
    if (moment === "after the write") return socket.destroy();
    if (moment) return socket.end(`HTTP/1.1 200 OK\r\nX-Consul-Index: 1\r\nContent-Length: 4\r\n\r\ntr`);
    return response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(text);
  };
  const server = createServer((request, response) => void answer(request, response).catch(() => response.destroy()));
  server.keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections(),
  };
}
