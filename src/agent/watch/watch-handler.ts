// Watch handlers. A new value is either written to a program's standard input or sent to a URL.
// https://developer.hashicorp.com/consul/docs/automate/watch#handlers
import { capturedOutput } from "../../check/output.ts";
import type { WatchHandler } from "../../config/definitions/watch-definition.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { TIMER_MS_MAX } from "../../util/duration.ts";
import { statusWithCause } from "../../util/unsent-status.ts";
import { exchange } from "../http-exchange.ts";
import { systemShell } from "../../util/system-shell.ts";

/** Limit on captured output: the last bytes of a program's output or of an HTTP reply. */
const OUTPUT_BYTES = 4096;

/** Dependencies of `callHandler`. */
export interface HandlerMeans {
  platform: Pick<Platform, "fetch" | "http" | "exec">;
  timers: Timers;
}

/**
 * Calls a handler and returns its output.
 * @param body the watched value at `index`, as JSON.
 * @throws Error if the handler fails; OperationalError if this runtime cannot call it.
 */
export function callHandler(
  handler: WatchHandler,
  body: string,
  index: string,
  means: HandlerMeans,
  signal: AbortSignal,
): Promise<string> {
  switch (handler.type) {
    case "script":
      return runProgram(handler.args, body, index, means);
    case "shell":
      return runProgram(systemShell(handler.command, means.platform.exec?.isWindows === true), body, index, means);
    case "http":
      return sendTo(handler, body, index, means, signal);
  }
}

async function runProgram(
  args: readonly string[],
  body: string,
  index: string,
  { platform }: HandlerMeans,
): Promise<string> {
  if (platform.exec === undefined)
    throw new OperationalError("unsupported", "this runtime does not run programs: use a handler of type http");
  const { exitCode, output, outputTotal } = await platform.exec.run(args, {
    // Handler programs have no time limit.
    timeoutMs: TIMER_MS_MAX,
    outputBytes: OUTPUT_BYTES,
    stdin: utf8(`${body}\n`),
    env: { CONSUL_INDEX: index },
  });
  const captured = capturedOutput(output, outputTotal);
  if (exitCode !== 0)
    throw new Error(exitCode === null ? `killed: ${captured}` : `exit status ${exitCode}: ${captured}`);
  return captured;
}

async function sendTo(
  { path: url, method, timeoutMs, header, tlsSkipVerify }: WatchHandler & { type: "http" },
  body: string,
  index: string,
  means: HandlerMeans,
  signal: AbortSignal,
): Promise<string> {
  const headers: [string, string][] = [];
  for (const [name, values] of Object.entries(header)) for (const value of values) headers.push([name, value]);
  if (!headers.some(([name]) => name.toLowerCase() === "content-type"))
    headers.push(["Content-Type", "application/json"]);
  headers.push(["X-Consul-Index", index]);
  const asked = {
    url,
    method,
    headers,
    body: `${body}\n`,
    followRedirects: true,
    tlsServerName: "",
    tlsSkipVerify,
    withoutAgentTls: true,
  };
  const answer = await exchange(asked, { timeoutMs, bodyBytesMax: OUTPUT_BYTES, keeps: "end" }, means, signal);
  const captured = text(answer.body);
  if (answer.status < 200 || answer.status > 299)
    throw new Error(`status ${statusWithCause(answer.status)}: ${captured}`);
  return captured;
}
