// The health check of a program under `run`. The command runs the check itself, so the agent need not reach the
// program.
//
// It also catches two mistakes, and says how to mend them: a program that listens only on 127.0.0.1 although callers
// are given another address, and one that listens only on the node's address although it is checked at 127.0.0.1.
import type { CheckOutcome } from "../../check/alias.ts";
import { httpFailure, httpOutcome, tcpFailure, tcpSuccess } from "../../check/probe-outcome.ts";
import { UsageError } from "../../cli/command.ts";
import type { CliIo, Supervisor } from "../../cli/io.ts";
import { reasonOf } from "../../util/error-reason.ts";
import { limited } from "./catalog.ts";

const LOOPBACK = "127.0.0.1";
/** How long the look at a second address may delay a check. */
const ASIDE_MS = 1000;

/** The result of a check. */
export interface ProgramOutcome extends CheckOutcome {
  /** The output says what to change, so waiting will not help. */
  readonly isAdvice?: true;
}

/** Checks once, for about `timeoutMs` at most. Never rejects. @param nodeAddress asks the agent */
export type ProgramProbe = (
  timeoutMs: number,
  signal: AbortSignal,
  nodeAddress?: (signal: AbortSignal) => Promise<string | undefined>,
) => Promise<ProgramOutcome>;

/** What the flags say about the program. */
export interface ProbeTarget {
  readonly check: string | undefined;
  readonly address: string | undefined;
  readonly port: number | undefined;
}

/** An HTTP check, or else a TCP check of the port. Null without either. @throws UsageError */
export function probeOf(io: CliIo, supervisor: Supervisor, target: ProbeTarget): ProgramProbe | null {
  const probe = plainProbeOf(io, supervisor, target);
  const { check = "/", address, port } = target;
  if (probe === null || port === undefined || !check.startsWith("/")) return probe;
  const knock = (host: string, outer: AbortSignal): Promise<string> =>
    limited(io, ASIDE_MS, outer, (signal) => supervisor.connect(host, port, signal)).then(
      () => "open",
      ({ code }: { code?: string }) => (code === "ECONNREFUSED" ? "closed" : "unknown"),
    );
  const isShutOut = async (host: string, signal: AbortSignal): Promise<boolean> =>
    host !== LOOPBACK && (await isOwnAddress(io, host)) && (await knock(host, signal)) === "closed";
  /** The node's address, and whether it has been tried since the check last failed. */
  let offered: string | undefined;
  let isTried = false;
  return async (timeoutMs, signal, nodeAddress) => {
    const outcome = await probe(timeoutMs, signal);
    if (nodeAddress === undefined) return outcome;
    if (address !== undefined) {
      const mayBeLocal = outcome.status === "critical" && (await knock(LOOPBACK, signal)) === "open";
      return mayBeLocal && (await isShutOut(address, signal)) ? onlyLoopback(address, port) : outcome;
    }
    isTried &&= outcome.status !== "critical";
    if (isTried) return outcome;
    offered ??= await limited(io, ASIDE_MS, signal, nodeAddress).catch(() => undefined);
    if (offered === undefined) return outcome;
    if (outcome.status === "critical") {
      const isOpen =
        offered !== LOOPBACK && (await isOwnAddress(io, offered)) && (await knock(offered, signal)) === "open";
      return isOpen && (await knock(LOOPBACK, signal)) === "closed" ? notOnLoopback(offered, port) : outcome;
    }
    isTried = !(await isShutOut(offered, signal));
    return isTried ? outcome : onlyLoopback(offered, port);
  };
}

const onlyLoopback = (host: string, port: number): ProgramOutcome => ({
  status: "critical",
  output:
    `The program answers at ${placeOf(LOOPBACK, port)}, but refuses connections at ${placeOf(host, port)}, which ` +
    `callers get. Make it listen on ${host.includes(":") ? "::" : "0.0.0.0"}. If all callers are on this machine, ` +
    `add -address=${LOOPBACK}`,
  isAdvice: true,
});

const notOnLoopback = (host: string, port: number): ProgramOutcome => ({
  status: "critical",
  output: `The program listens at ${placeOf(host, port)}, but is checked at ${LOOPBACK}. Add -address=${host}`,
  isAdvice: true,
});

/** Behind NAT, the machine may be unable to reach the address at which others reach it. */
async function isOwnAddress(io: CliIo, host: string): Promise<boolean> {
  const machine = await io.machine?.().catch(() => undefined);
  return /^127(?:\.\d+){3}$/.test(host) || (machine?.interfaces ?? []).some(({ address }) => address === host);
}

const placeOf = (host: string, port: number | undefined): string =>
  `${host.includes(":") ? `[${host}]` : host}:${port}`;

function plainProbeOf(io: CliIo, supervisor: Supervisor, { check, address, port }: ProbeTarget): ProgramProbe | null {
  const host = address || LOOPBACK;
  const place = placeOf(host, port);
  if (check === undefined) {
    if (port === undefined) return null;
    return (timeoutMs, outer) =>
      limited(io, timeoutMs, outer, (signal) => supervisor.connect(host, port, signal)).then(
        () => tcpSuccess(place, false),
        (error: unknown) => tcpFailure(reasonOf(error)),
      );
  }
  if (check.startsWith("/") && port === undefined) throw new UsageError("A path in -check needs -port");
  const url = check.startsWith("/") ? `http://${place}${check}` : check;
  if (!/^https?:\/\//.test(url) || !URL.canParse(url))
    throw new UsageError("-check takes a path such as /health, or a URL with http:// or https://");
  // Everybody who may read the service sees the output, so it has no password, query or body.
  const { origin, pathname } = new URL(url);
  return (timeoutMs, outer) =>
    limited(io, timeoutMs, outer, async (signal) => {
      // An open connection could keep the program from stopping.
      const response = await io.fetch(url, { signal, headers: { Connection: "close" } });
      await response.body?.cancel().catch(() => {});
      return httpOutcome("GET", origin + pathname, response.status, response.statusText, "");
    }).catch((error: unknown) => httpFailure("GET", origin + pathname, reasonOf(error)));
}
