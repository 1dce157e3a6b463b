// The `CloudHost` of a real process on Node, Bun or Deno.
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { asciiFileText } from "../../src/config/file-text.ts";
import { unlessAborted } from "../../src/host/unless-aborted.ts";
import { withoutOwnSecret } from "../../src/util/shown-path.ts";
import { checkTlsOptions } from "../node/checks/check-tls.ts";
import { proxyFor } from "../node/checks/proxy-environment.ts";
import { type HttpCall, httpCall, readReply } from "../node/http/client.ts";
import { type CloudHost, type CloudRequest, fail } from "./cloud-host.ts";
import { launchOf } from "../node/host/launch.ts";
import { onDisk } from "../node/host/thread-pool.ts";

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
      onDisk(() => readFile(path)).then(asciiFileText, ({ code }: NodeJS.ErrnoException) =>
        code === "ENOENT" || code === "ENOTDIR" ? null : fail(withoutOwnSecret(`cannot read ${path}: ${code}`, path)),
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
    const [file, words, options] = launchOf([program, ...args], { env });
    const child = execFile(file, words, { ...options, timeout: TIMEOUT_MS, killSignal: "SIGKILL" }, (error, output) =>
      error === null ? resolve(output) : reject(error),
    );
    child.stdin?.on("error", () => {}).end();
  }).catch(({ code, killed }: { code?: string | number; killed?: boolean }) => {
    if (code === "ENOENT") fail(`the program ${program} was not found`);
    // Its arguments and output may contain secrets.
    return fail(`${program} ${killed ? "timed out" : `failed with code ${code}`}; run it by hand to see why`);
  });
}

async function fetchWithTimeout(request: CloudRequest, env: CloudHost["env"]): ReturnType<CloudHost["fetch"]> {
  const timeoutMs = request.isMetadata ? METADATA_TIMEOUT_MS : TIMEOUT_MS;
  const late = new AbortController();
  const { signal } = late;
  const timer = setTimeout(() => late.abort(new Error(`no reply within ${timeoutMs / 1000}s`)), timeoutMs);
  try {
    const reply = await httpCall({ ...callOf(request, env), signal });
    const body = await unlessAborted(readReply(reply, REPLY_BYTES_MAX), signal);
    return { status: reply.statusCode as number, body: Buffer.from(body).toString() };
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearTimeout(timer);
  }
}

function callOf(request: CloudRequest, env: CloudHost["env"]): HttpCall {
  const url = new URL(request.url);
  const method = request.method ?? (request.body === undefined ? "GET" : "POST");
  const proxies = request.proxy ? { HTTP_PROXY: request.proxy, HTTPS_PROXY: request.proxy } : env;
  const { ca, cert, key, serverName = "", insecure = false } = request.tls ?? {};
  return {
    url,
    method,
    agent: false,
    headers: { "user-agent": "Proconsul", ...request.headers },
    body: request.body ?? (method === "GET" ? undefined : ""),
    proxy: request.isMetadata ? null : proxyFor(url, proxies),
    tls: {
      ...checkTlsOptions({ tlsServerName: serverName, tlsSkipVerify: insecure }, url.hostname),
      ...(ca === undefined ? {} : { ca }),
      ...(cert === undefined ? {} : { cert, key }),
    },
  };
}
