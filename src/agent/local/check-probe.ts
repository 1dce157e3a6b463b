// Runs a check once: a request, a connection or a program. A probe always returns a status and an output within the
// check's timeout, not counting the agent's own delays. Failures are returned, not thrown.
// https://developer.hashicorp.com/consul/docs/register/health-check/vm
import type { CheckOutcome } from "../../check/alias.ts";
import { HEALTH_METHOD, healthOutcome, healthRequest } from "../../check/grpc-health.ts";
import {
  httpFailure,
  httpOutcome,
  scriptOutcome,
  scriptTimeout,
  splitAddress,
  tcpFailure,
  tcpSuccess,
} from "../../check/probe-outcome.ts";
import { withoutPasswords } from "../../check/mask-passwords.ts";
import type { CheckSpec, SystemCheckSpec } from "../../check/spec.ts";
import type { Timers } from "../../host/timers.ts";
import { withStallAwareTimeout, unlessAborted } from "../../host/unless-aborted.ts";
import type { Platform } from "../../platform.ts";
import { unreachable } from "../../util/assert.ts";
import { text } from "../../util/bytes.ts";
import { reasonOf } from "../../util/error-reason.ts";
import { exchange } from "../http-exchange.ts";

/** The result of one probe. */
export interface ProbeOutcome extends CheckOutcome {
  /** The check could not run properly, so the result bypasses the thresholds. */
  bypass: boolean;
}

/** Dependencies of `probe`. */
export interface ProbeMeans {
  platform: Pick<Platform, "fetch" | "http" | "http2" | "tcp" | "exec" | "systemCheck" | "portNamed">;
  timers: Timers;
}

type HttpSpec = CheckSpec & { kind: "http" };
type Http2Spec = CheckSpec & { kind: "grpc" | "h2ping" };

/** Runs a check once. Aborting `signal` ends it early, and the result is then meaningless. */
export async function probe(spec: CheckSpec, means: ProbeMeans, signal: AbortSignal): Promise<ProbeOutcome> {
  const outcome = await probeKind(spec, means, signal);
  return { ...outcome, output: withoutPasswords(outcome.output, spec) };
}

async function probeKind(spec: CheckSpec, means: ProbeMeans, signal: AbortSignal): Promise<ProbeOutcome> {
  switch (spec.kind) {
    case "http":
      return { ...(await probeHttp(spec, means, signal)), bypass: false };
    case "tcp":
      return { ...(await probeTcp(spec, means, signal)), bypass: false };
    case "grpc":
    case "h2ping":
      return { ...(await probeHttp2(spec, means, signal)), bypass: false };
    case "script":
      return probeScript(spec, means, signal);
    case "udp":
    case "docker":
    case "os_service":
      return probeSystem(spec, means, signal);
    case "ttl":
    case "alias":
      throw new Error(`${spec.kind} checks cannot be probed`);
    default:
      return unreachable(spec);
  }
}

async function probeHttp(spec: HttpSpec, means: ProbeMeans, signal: AbortSignal): Promise<CheckOutcome> {
  const { url, body, timeoutMs, outputBytesMax: bodyBytesMax, disableRedirects, tlsServerName, tlsSkipVerify } = spec;
  const method = spec.method === "" ? "GET" : spec.method;
  const asked = {
    url,
    method,
    headers: probeHeaders(spec),
    body,
    followRedirects: !disableRedirects,
    tlsServerName,
    tlsSkipVerify,
    isCheck: true,
  };
  try {
    const answer = await exchange(asked, { timeoutMs, bodyBytesMax, keeps: "end" }, means, signal);
    return httpOutcome(method, url, answer.status, answer.reason, text(answer.body));
  } catch (error) {
    return httpFailure(method, url, reasonOf(error));
  }
}

/** Returns the check's headers, with Consul's defaults filled in. */
function probeHeaders(spec: HttpSpec): [string, string][] {
  const headers: [string, string][] = [];
  const names = new Set<string>();
  for (const [name, values] of Object.entries(spec.headers)) {
    // An empty value means the default.
    if (/^(user-agent|accept)$/i.test(name) && !values[0]) continue;
    names.add(name.toLowerCase());
    for (const value of values) headers.push([name, value]);
  }
  if (!names.has("user-agent")) headers.push(["User-Agent", "Consul Health Check"]);
  if (!names.has("accept")) headers.push(["Accept", "text/plain, text/*, */*"]);
  // A reused connection may be dead even though the service is healthy.
  if (!names.has("connection")) headers.push(["Connection", "close"]);
  return headers;
}

async function probeTcp(
  spec: CheckSpec & { kind: "tcp" },
  { platform, timers }: ProbeMeans,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  if (platform.tcp === undefined) return tcpFailure("TCP checks cannot be run: this runtime has no sockets");
  const address = splitAddress(spec.address, platform.portNamed);
  if (typeof address === "string") return tcpFailure(`dial tcp: address ${spec.address}: ${address}`);
  const { tcp } = platform;
  const late = `dial tcp ${spec.address}: i/o timeout`;
  try {
    const tls = spec.useTls ? spec : undefined;
    const connect = (inner: AbortSignal): Promise<void> =>
      unlessAborted(tcp.connect(address.host, address.port, spec.timeoutMs, tls, inner), inner);
    await withStallAwareTimeout(timers, spec.timeoutMs, signal, connect, late);
    return tcpSuccess(spec.address, spec.useTls);
  } catch (error) {
    return tcpFailure(reasonOf(error));
  }
}

async function probeHttp2(
  spec: Http2Spec,
  { platform, timers }: ProbeMeans,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  const { kind, address, timeoutMs, useTls } = spec;
  const target = kind === "grpc" && spec.service !== "" ? `${address}/${spec.service}` : address;
  const failed = (why: string): CheckOutcome => ({ status: "critical", output: `${kind} check ${target}: ${why}` });
  const { http2 } = platform;
  if (http2 === undefined) return failed("this runtime has no HTTP/2 client");
  const place = splitAddress(address, platform.portNamed);
  if (typeof place === "string") return failed(place);
  try {
    return await withStallAwareTimeout(timers, timeoutMs, signal, async (inner) => {
      const to = { address, tls: useTls ? spec : null, signal: inner };
      if (kind === "h2ping") {
        await unlessAborted(http2.ping(to), inner);
        return { status: "passing", output: "HTTP2 ping was successful" };
      }
      const headers = { "content-type": "application/grpc", te: "trailers", "user-agent": "Consul Health Check" };
      const call = http2.post(to, HEALTH_METHOD, headers, healthRequest(spec.service));
      const answer = await unlessAborted(call, inner);
      return healthOutcome(target, answer.headers, answer.body);
    });
  } catch (error) {
    return failed(reasonOf(error));
  }
}

async function probeScript(
  spec: CheckSpec & { kind: "script" },
  { platform }: ProbeMeans,
  signal: AbortSignal,
): Promise<ProbeOutcome> {
  if (platform.exec === undefined) {
    const output = "script checks cannot be run: this runtime does not run programs";
    return { status: "critical", output, bypass: true };
  }
  try {
    const { timeoutMs, outputBytesMax: outputBytes } = spec;
    const ended = await platform.exec.run(spec.args, { timeoutMs, outputBytes, signal });
    if (ended.timedOut) return { ...scriptTimeout(timeoutMs, ended.output, ended.outputTotal), bypass: true };
    return { ...scriptOutcome(ended.exitCode, ended.output, ended.outputTotal), bypass: false };
  } catch (error) {
    return { status: "critical", output: reasonOf(error), bypass: true };
  }
}

async function probeSystem(
  spec: SystemCheckSpec,
  { platform }: ProbeMeans,
  signal: AbortSignal,
): Promise<ProbeOutcome> {
  if (platform.systemCheck === undefined)
    return { status: "critical", output: `${spec.kind} checks cannot be run on this runtime`, bypass: true };
  try {
    return { ...(await platform.systemCheck(spec, signal)), bypass: false };
  } catch (error) {
    return { status: "critical", output: reasonOf(error), bypass: false };
  }
}
