// Runs scripts/try-deployment.ts against a local Worker, through a proxy that can add a fault.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { SECRET } from "./acl-worker.ts";
import type { LocalWorker } from "./local-worker.ts";

const SCRIPT = join(import.meta.dirname, "../../../scripts/try-deployment.ts");
/** The object is put to sleep this long before its alarm. */
const LEAD_MS = 3000;

/** A request at the proxy. */
export interface Passing {
  readonly method: string;
  readonly path: string;
  readonly token: string;
  readonly script: ChildProcess;
  forward(changes?: { path?: string; token?: string }): Promise<Response>;
}

/** What differs from a plain run. */
export interface Given {
  /** Returns the reply, or false to forward the request. */
  fault?(request: Passing): Response | false | Promise<Response | false>;
  /** Puts the object to sleep during each silence. On a busy machine, workerd may never do so by itself. */
  letsSleep?: boolean;
  /** The answer to the script's question, instead of `--yes`. */
  answer?: string;
  token?: string;
}

/** Runs the script to its end. */
export async function tryDeployment(worker: LocalWorker, args: string[], given: Given = {}) {
  const requests: string[] = [];
  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url: path = "" } = request;
    const token = String(request.headers["x-consul-token"] ?? "");
    const followsStream = token === SECRET && /watch\/kv\/.*sleep/.test(requests.slice(-2).join());
    requests.push(`${method} ${path}`);
    const left = new AbortController();
    response.on("close", () => left.abort());
    const body = (await text(request)) || null;
    const forward: Passing["forward"] = (changes = {}) => {
      const headers = { "X-Consul-Token": changes.token ?? token, "Accept-Encoding": "identity" };
      return worker.fetch(changes.path ?? path, { method, body, headers, signal: left.signal });
    };
    let reply = (await given.fault?.({ method, path, token, script, forward })) || (await forward());
    if (given.letsSleep && followsStream && path.includes("agent/doctor")) {
      reply = new Response(await reply.text(), reply);
      await worker.letSleep();
    }
    response.writeHead(reply.status, Object.fromEntries(reply.headers));
    await pipeline(reply.body ?? [], response);
  }
  const proxy = createServer((request, response) => void serve(request, response).catch(() => response.destroy()));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const CONSUL_HTTP_ADDR = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const script = spawn(process.execPath, [SCRIPT, ...(given.answer === undefined ? ["--yes"] : []), ...args], {
    env: { CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN: given.token ?? SECRET },
  });
  script.stdin.end(given.answer);
  let err = "";
  let bedtime: NodeJS.Timeout | undefined;
  createInterface(script.stderr).on("line", (line) => {
    err += `${line}\n`;
    clearTimeout(bedtime);
    const [, seconds] = /the alarm is due in (\S+) s/.exec(line) ?? [];
    // If this fails, the step is not proven.
    if (given.letsSleep && seconds)
      bedtime = setTimeout(() => void worker.letSleep().catch(() => {}), Number(seconds) * 1000 - LEAD_MS);
  });
  const [out, [code]] = await Promise.all([text(script.stdout), once(script, "close")]);
  proxy.close().closeAllConnections();
  const stepsThat = (status: string): string[] =>
    Array.from(out.matchAll(new RegExp(`^${status} +(\\S+)`, "gm")), ([, name]) => name!);
  const id = /proconsul-try-(\w+)/.exec(out)?.[1] ?? "";
  return { code, out, said: out + err, id, requests, stepsThat };
}
