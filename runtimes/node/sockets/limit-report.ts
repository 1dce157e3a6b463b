// Counts and logs what the limits on connections do.
import type { Agent } from "../../../src/agent/agent.ts";
import { RefusalLog } from "../../../src/rpc/seal/refusal-log.ts";

/** Hears what the limits of a listener do. */
export interface LimitReport {
  /** @param why names the limit, and how to raise it */
  refused(address: string, why: string): void;
  /** An idle connection was closed to make room for one of this listener. */
  evicted(): void;
  /** This many DNS queries were dropped before the agent saw them. */
  dropped?(queries: number): void;
}

/** The `listener` label of the metrics. */
export type ListenerName = "http" | "https" | "dns" | "dns_tls" | "grpc" | "server" | "gossip" | "gateway";

/** Creates the report of one listener. @param running returns the agent once it has started */
export function limitReport(listener: ListenerName, running: () => Agent | undefined): LimitReport {
  const log = new RefusalLog(
    () => performance.now(),
    (_message, fields) => running()?.log.warn("refused a connection", { listener, ...fields }),
  );
  return {
    refused(address, why) {
      running()?.instruments.connectionRefused(listener);
      log.note(address || "unix", why);
    },
    evicted: () => running()?.instruments.connectionEvicted(listener),
    dropped: (queries) => running()?.shed.add("dns", queries),
  };
}

/** The reason to refuse an address that is at its limit. @param setting absent if the limit is fixed */
export const atLimit = (max: number, setting?: string): string =>
  `this address has ${max} in use${setting === undefined ? ", which is a fixed limit" : `: raise ${setting}`}`;

/** The setting that limits HTTP and gRPC clients. */
export const HTTP_LIMIT = "limits.http_max_conns_per_client";
