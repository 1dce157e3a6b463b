// The `CloudHost` of a real process on Node, Bun or Deno.
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { homedir } from "node:os";
import { asciiFileText } from "../../src/config/file-text.ts";
import { checkTlsOptions } from "../node/checks/check-tls.ts";
import { requestByProxy, requestByTunnel } from "../node/checks/http-proxy.ts";
import { proxyFor } from "../node/checks/proxy-environment.ts";
import { trustedPool } from "../node/tls/connections.ts";
import { type CloudHost, type CloudRequest, fail } from "./host.ts";

const TIMEOUT_MS = 30_000;
const METADATA_TIMEOUT_MS = 5000;
const REPLY_BYTES_MAX = 64 * 1024 * 1024;

/** Creates a host that uses the real files, programs and network. */
export function processHost(env: CloudHost["env"]): CloudHost {
  return {
    env,
    home: env["HOME"] || homeFolder(),
    wall: () => Date.now(),
    fetch: (request) => fetchWithTimeout(request, env),
    readFile: (path) =>
      readFile(path).then(asciiFileText, ({ code }: NodeJS.ErrnoException) =>
        code === "ENOENT" || code === "ENOTDIR" ? null : fail(`cannot read ${path}: ${code}`),
      ),
    run: (program, args, added) => run(program, args, { ...env, ...added }),
  };
}

function homeFolder(): string {
  try {
    return homedir();
  } catch {
    // A container may run under a user id that has no account.
    return "/nonexistent";
  }
}

function run(program: string, args: readonly string[], env: CloudHost["env"]): Promise<string> {
  return new Promise<string>((resolve, reject) => {
    const child = execFile(program, args, { env, timeout: TIMEOUT_MS, killSignal: "SIGKILL" }, (error, output) =>
      error === null ? resolve(output) : reject(error),
    );
    child.stdin?.on("error", () => {}).end();
  }).catch(({ code, killed }: { code?: string | number; killed?: boolean }) => {
    if (code === "ENOENT") fail(`the program ${program} was not found`);
    // Its arguments and output may contain secrets.
    return fail(`${program} ${killed ? "timed out" : `failed with code ${code}`}; run it by hand to see why`);
  });
}

function fetchWithTimeout(request: CloudRequest, env: CloudHost["env"]): ReturnType<CloudHost["fetch"]> {
  const timeoutMs = request.isMetadata ? METADATA_TIMEOUT_MS : TIMEOUT_MS;
  const abort = new AbortController();
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new Error(`no reply within ${timeoutMs / 1000}s`));
      abort.abort();
    }, timeoutMs);
    void open(request, env, abort.signal)
      .then((sent) => readReply(sent, request.body))
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}

async function open(request: CloudRequest, env: CloudHost["env"], signal: AbortSignal): Promise<ClientRequest> {
  const url = new URL(request.url);
  const method = request.method ?? (request.body === undefined ? "GET" : "POST");
  const length = method === "GET" ? {} : { "content-length": String(Buffer.byteLength(request.body ?? "")) };
  const options = {
    method,
    signal,
    agent: false,
    headers: { "user-agent": "Proconsul", ...request.headers, ...length },
  };
  const proxies = request.proxy ? { HTTP_PROXY: request.proxy, HTTPS_PROXY: request.proxy } : env;
  const proxy = request.isMetadata ? null : proxyFor(url, proxies);
  if (url.protocol !== "https:")
    return proxy === null ? httpRequest(url, options) : requestByProxy(proxy, url, options);
  const { ca, cert, key, serverName = "", insecure = false } = request.tls ?? {};
  const tls = {
    ...checkTlsOptions({ tlsServerName: serverName, tlsSkipVerify: insecure }, url.hostname),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert, key }),
  };
  return proxy === null
    ? httpsRequest(url, { ...options, ...tls, agent: trustedPool(tls, {}, signal) })
    : requestByTunnel(proxy, url, tls, options);
}

async function readReply(sent: ClientRequest, body: string | undefined): ReturnType<CloudHost["fetch"]> {
  const reply = await new Promise<IncomingMessage>((resolve, reject) => {
    sent.once("response", resolve).on("error", reject).end(body);
  });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of reply as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > REPLY_BYTES_MAX) throw new Error("the reply is too large");
    chunks.push(chunk);
  }
  return { status: reply.statusCode as number, body: Buffer.concat(chunks).toString() };
}
