// Takes a server's queries and commands through the ACL gate, and on to its reads or its writes.
import { loadPatterns, loadPatternsFor } from "../filter/regex.ts";
import type { Answer, SharedRead } from "../rpc/answer.ts";
import type { Gate } from "../rpc/acl-gate.ts";
import type { AnyRequest, CommandRequest, QueryRequest } from "../rpc/request.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { AclDuties } from "./acl/initialize-and-reap-tokens.ts";
import type { AclRequests } from "./acl/acl-requests.ts";
import { checkFence } from "./source-of-truth-fence.ts";
import { QueryMetrics } from "./reads/query-metrics.ts";
import type { Reads } from "./reads/reads.ts";
import type { PastReader } from "./recorder.ts";
import type { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";
import type { Writes } from "./writes.ts";

/** The server that answers. */
export interface RequestsHost {
  readonly state: StateStore;
  readonly sure: boolean;
  readonly gate: Gate;
  readonly acl: AclRequests;
  readonly aclDuties: AclDuties;
  readonly reads: Reads;
  readonly writes: Writes;
  readonly instruments: ServerInstruments;
}

/** The requests of one server. */
export class ServerRequests {
  /** Set by the feature that keeps the store's past. */
  past: PastReader | null = null;
  readonly #server: RequestsHost;
  readonly #metrics: QueryMetrics;

  constructor(server: RequestsHost, { meter, platform }: Pick<ServerOptions, "meter" | "platform">) {
    this.#server = server;
    this.#metrics = new QueryMetrics(meter, () => platform.now());
  }

  /** Answers from this server's store. `LocalServer` has the guarantees and the errors. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { aclDuties, acl, reads, gate, instruments } = this.#server;
    const hold = aclDuties.settingUp ?? patternsFor(request);
    if (hold !== null) return reads.after(hold, request, (rest) => this.query(rest));
    const ofPrimary = request.endpoint.acl === undefined ? null : acl.query(request);
    if (ofPrimary !== null) return ofPrimary;
    instruments.requests.add(1);
    instruments.queries.add(1);
    if (request.read.at !== undefined || request.endpoint.search !== undefined) {
      if (this.past !== null) return this.past.query(request);
      throw new OperationalError(
        "unsupported",
        "This server keeps no history, so it cannot answer point-in-time reads",
        { status: 501 },
      );
    }
    const loading = gate.load(gate.effective(request, this.#server.state));
    return loading === null
      ? this.#metrics.measure(request, reads)
      : reads.after(loading, request, (rest) => this.#metrics.measure(rest, reads));
  }

  /** Counts a query that a cache has answered. */
  reused(shared: SharedRead<unknown>): void {
    const { instruments } = this.#server;
    instruments.requests.add(1);
    instruments.queries.add(1);
    shared.countUse?.(0);
  }

  /** Runs a command on this server. `LocalServer` has the errors. */
  command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const { aclDuties, acl, gate } = this.#server;
    const hold = aclDuties.settingUp ?? patternsFor(request);
    if (hold !== null) return hold.then(() => this.command(request));
    const ofPrimary = request.endpoint.acl === undefined ? null : acl.command(request);
    if (ofPrimary !== null) return ofPrimary;
    return gate.load(request)?.then(() => this.#command(request)) ?? this.#command(request);
  }

  #command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const server = this.#server;
    const { gate, writes } = server;
    const { endpoint } = request;
    if (request.read.consistency === "stale") {
      checkFence(server.state, endpoint, false);
      return gate.run(request, server.state, () => writes.answer(request));
    }
    server.instruments.requests.add(1);
    const run = (): R | Promise<R> => {
      checkFence(server.state, endpoint, endpoint.allowsStale !== true);
      return gate.run(request, server.state, (rights) => writes.runFor(request, rights, () => this.command(request)));
    };
    return server.sure ? run() : server.reads.confirmed(run);
  }
}

/** Loads RE2 if the request may need it. The arguments may come from another agent, and are not checked yet. */
function patternsFor({ endpoint, args }: Pick<AnyRequest, "endpoint" | "args">): Promise<void> | null {
  if (endpoint.usesPatterns) return loadPatterns();
  // Some lists take a filter as their only argument.
  return loadPatternsFor(typeof args === "string" ? args : (args as { filter?: unknown } | null)?.filter);
}
