// Decides which blocking queries cross a billed link: one to or from a Worker, where each call costs money. Each such
// link gets an `IdleQueries`, which lets all queries that see no changes wait in one shared call.
import type { Gate } from "../acl-gate.ts";
import type { Answer } from "../answer.ts";
import type { DatacenterRouter } from "../route/datacenter-router.ts";
import { noServers } from "../errors.ts";
import type { UpstreamHost } from "../route/forward-in-datacenter.ts";
import { IdleQueries } from "./idle-queries.ts";
import type { PeerClient } from "../wire/peer-calls.ts";
import type { QueryRequest } from "../request.ts";
import type { Topology } from "../route/route-dependencies.ts";

/**
 * How long the shared call to a Worker waits. Its reply also shows that the Worker lives, so a longer wait would only
 * need pings.
 */
const TO_WORKER_MS = 45_000;
/** How long a Worker's shared call waits. A proxy in front of machines may allow no more than the usual slice. */
const FROM_WORKER_MS = 30_000;

/** The agent that forwards. */
export interface IdleLinksOptions extends UpstreamHost {
  readonly topology: Topology;
  readonly router: DatacenterRouter | null;
  readonly client: PeerClient;
  readonly gate: Gate;
}

/** The billed links of one agent. */
export class IdleLinks {
  readonly #options: IdleLinksOptions;
  readonly #links = new Map<string, IdleQueries>();

  constructor(options: IdleLinksOptions) {
    this.#options = options;
  }

  /** Runs one slice of a blocking query. @throws as `forward`. */
  read<A, R>(
    request: QueryRequest<A, R>,
    forward: (request: QueryRequest<A, R>) => Promise<Answer<R>>,
  ): Promise<Answer<R>> {
    const { topology, router, gate } = this.#options;
    const { token } = request;
    const datacenter = request.datacenter || topology.datacenter;
    if (!this.#isBilled(datacenter)) return forward(request);
    const sent = router !== null && gate.isLocal(token) ? gate.standInFor(token, datacenter) : token;
    // The answer is kept for when the client repeats the query, which may need its value.
    const whole = { ...request, read: { ...request.read, onlyNews: false } };
    return (this.#links.get(datacenter) ?? this.#add(datacenter)).read(whole, sent, forward);
  }

  stop(): void {
    for (const link of this.#links.values()) link.stop();
  }

  #isBilled(datacenter: string): boolean {
    const { topology, router, server, upstream } = this.#options;
    if (datacenter === topology.datacenter) return server === null && upstream.peer?.address.includes("://") === true;
    // Anybody can name a datacenter, so only known ones get a link.
    return router?.isBilled(datacenter) === true;
  }

  #add(datacenter: string): IdleQueries {
    const { timers, client, topology, router, upstream } = this.#options;
    const isWorker = router !== null && topology.sleeps?.(topology.datacenter) === true;
    const link = new IdleQueries({
      timers,
      client,
      waitMs: isWorker ? FROM_WORKER_MS : TO_WORKER_MS,
      deliver(send) {
        if (router !== null) return router.deliver(datacenter, { isWrite: false, isBlocking: true, holdMs: 0, send });
        return upstream.peer === null ? Promise.reject(noServers()) : send(upstream.peer);
      },
    });
    this.#links.set(datacenter, link);
    return link;
  }
}
