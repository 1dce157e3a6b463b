// A Docker check runs a program in a container, through the engine at DOCKER_HOST. Its result is read like a script's.
// https://docs.docker.com/reference/api/engine/ (Exec)
import type { IncomingMessage, RequestOptions } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import type { CheckOutcome } from "../../../src/check/alias.ts";
import { scriptOutcome, scriptTimeout, splitAddress } from "../../../src/check/probe-outcome.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { text } from "../../../src/util/bytes.ts";
import { dialReason } from "../sockets/dial-error.ts";
import { httpCall } from "../http/client.ts";
import { Tail } from "../../../src/util/tail.ts";
import { stallAwareTimeout } from "./stall-aware-timeout.ts";

type DockerSpec = CheckSpec & { kind: "docker" };

const DEFAULT_HOST = "unix:///var/run/docker.sock";
const DEFAULT_PORT = 2375;
const REPLY_BYTES_MAX = 1024 * 1024;
const MESSAGE_LENGTH_MAX = 512;
const FRAME_HEADER_BYTES = 8;
/** The output can end before the engine knows the exit code. */
const POLL_MS = 100;
const ADVICE: Record<string, string> = {
  ENOENT: "no such socket: start Docker, or set DOCKER_HOST",
  EACCES: "permission denied: give the agent's user access to the socket",
};

/** Runs the check once. */
export async function probeDocker(spec: DockerSpec, stopped: AbortSignal): Promise<CheckOutcome> {
  const host = process.env["DOCKER_HOST"] || DEFAULT_HOST;
  const timeout = new AbortController();
  const cancelTimeout = stallAwareTimeout(spec.timeoutMs, () => timeout.abort());
  const signal = AbortSignal.any([stopped, timeout.signal]);
  const tail = new Tail(spec.outputBytesMax);
  try {
    const exitCode = await unlessAborted(execute({ ...engineAt(host), agent: false, signal }, spec, tail), signal);
    return scriptOutcome(exitCode, tail.bytes(), tail.total);
  } catch (error) {
    if (timeout.signal.aborted) return scriptTimeout(spec.timeoutMs, tail.bytes(), tail.total);
    const why = ADVICE[(error as NodeJS.ErrnoException).code ?? ""] ?? dialReason(error as Error);
    return { status: "critical", output: `Docker at ${host}: ${why}` };
  } finally {
    cancelTimeout();
  }
}

function engineAt(host: string): RequestOptions {
  const [, scheme, rest = ""] = /^(unix|tcp|http):\/\/(.+?)\/?$/.exec(host) ?? [];
  if (scheme === undefined) throw new Error("DOCKER_HOST must be unix://<path> or tcp://<host>:<port>");
  if (scheme === "unix") return { socketPath: rest };
  if (process.env["DOCKER_TLS_VERIFY"]) throw new Error("DOCKER_TLS_VERIFY is not supported: use a Unix socket");
  const address = splitAddress(/:\d+$/.test(rest) ? rest : `${rest}:${DEFAULT_PORT}`);
  if (typeof address === "string") throw new Error(address);
  return address;
}

/** Returns the program's exit code. */
async function execute(engine: RequestOptions, { container, args }: DockerSpec, tail: Tail): Promise<number> {
  const program = { AttachStdout: true, AttachStderr: true, Tty: false, Cmd: args };
  const { Id } = await fieldsOf(await call(engine, `/containers/${container.replace(/^\//, "")}/exec`, program));
  if (typeof Id !== "string") throw new Error("the reply has no exec ID: is this a Docker engine?");
  const path = `/exec/${encodeURIComponent(Id)}`;
  await readOutput(await call(engine, `${path}/start`, { Detach: false, Tty: false }), tail);
  for (;;) {
    const { Running, ExitCode } = await fieldsOf(await call(engine, `${path}/json`));
    if (Running !== true && typeof ExitCode === "number") return ExitCode;
    await pause(POLL_MS);
  }
}

/** Sends a POST if there is a body, and otherwise a GET. @throws Error with the engine's message if it refuses. */
async function call(engine: RequestOptions, path: string, body?: object): Promise<IncomingMessage> {
  const method = body === undefined ? "GET" : "POST";
  const headers = { "Content-Type": "application/json" };
  const reply = await httpCall({ ...engine, method, path, headers, body: JSON.stringify(body) });
  if (reply.statusCode === 200 || reply.statusCode === 201) return reply;
  const { message } = await fieldsOf(reply);
  throw new Error(
    typeof message === "string"
      ? message.slice(0, MESSAGE_LENGTH_MAX)
      : `${method} ${path}: status ${reply.statusCode}`,
  );
}

/** A body that is not a JSON object has no fields. */
async function fieldsOf(reply: IncomingMessage): Promise<Record<string, unknown>> {
  const body = new Tail(REPLY_BYTES_MAX);
  for await (const chunk of reply) body.push(chunk as Buffer);
  try {
    return { ...JSON.parse(text(body.bytes())) };
  } catch {
    return {};
  }
}

/** Output arrives in frames. The last four bytes of a frame's header hold its length. */
async function readOutput(reply: IncomingMessage, tail: Tail): Promise<void> {
  let unread = Buffer.alloc(0);
  let leftInFrame = 0;
  for await (const chunk of reply) {
    unread = Buffer.concat([unread, chunk as Buffer]);
    while (unread.length >= (leftInFrame === 0 ? FRAME_HEADER_BYTES : 1)) {
      if (leftInFrame === 0) {
        leftInFrame = unread.readUInt32BE(4);
        unread = unread.subarray(FRAME_HEADER_BYTES);
      } else {
        const part = unread.subarray(0, leftInFrame);
        tail.push(part);
        leftInFrame -= part.length;
        unread = unread.subarray(part.length);
      }
    }
  }
}
