// The health check of a program under `run`. The command makes it, so the agent need not reach the program.
import type { CheckOutcome } from "../../check/alias.ts";
import { httpFailure, httpOutcome, tcpFailure, tcpSuccess } from "../../check/probe-outcome.ts";
import { UsageError } from "../../cli/command.ts";
import type { CliIo, Supervisor } from "../../cli/io.ts";
import { reasonOf } from "../../util/error-reason.ts";
import { limited } from "./catalog.ts";

/** Checks once, for at most `timeoutMs`. Never rejects. */
export type ProgramProbe = (timeoutMs: number, signal: AbortSignal) => Promise<CheckOutcome>;

/** What the flags say about the program. */
export interface ProbeTarget {
  readonly check: string | undefined;
  readonly address: string | undefined;
  readonly port: number | undefined;
}

/** An HTTP check, or else a TCP check of the port. Null without either. @throws UsageError */
export function probeOf(io: CliIo, supervisor: Supervisor, { check, address, port }: ProbeTarget): ProgramProbe | null {
  const host = address || "127.0.0.1";
  const place = `${host.includes(":") ? `[${host}]` : host}:${port}`;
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
