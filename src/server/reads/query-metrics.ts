// Metrics for individual query endpoints, under Consul's names.
import type { ServiceArgs } from "../../endpoint/catalog.ts";
import type { Answer } from "../../rpc/answer.ts";
import type { QueryRequest } from "../../rpc/request.ts";
import type { Meter } from "../../util/metric-instruments.ts";
import type { Reads } from "./reads.ts";

/** The most series per metric. Queries that find nothing get fewer, so made-up names cannot crowd out real ones. */
const SERIES_MAX = 1000;
const NOT_FOUND_SERIES_MAX = 200;

const TIMED: readonly (readonly [endpoint: string, name: string, help: string])[] = [
  ["query.execute", "prepared-query.execute", "Time it takes to run a prepared query, without failover"],
  ["query.execute-elsewhere", "prepared-query.execute_remote", "Time it takes to run another datacenter's query"],
  ["query.explain", "prepared-query.explain", "Time it takes to explain a prepared query"],
  ["txn.read", "txn.read", "Time it takes to answer a read-only transaction"],
  ["config-entry.get", "config_entry.get", "Time it takes to read a config entry, including any wait"],
  ["config-entry.list", "config_entry.list", "Time it takes to list config entries, including any wait"],
];

/** Builds the `countUse` function of an answer. */
type Counting = (args: unknown, value: unknown) => (tookMs: number) => void;

/** Counts the queries that one server answers. */
export class QueryMetrics {
  readonly #byEndpoint = new Map<string, Counting>();
  readonly #now: () => number;

  constructor(meter: Meter, now: () => number) {
    this.#now = now;
    for (const [endpoint, name, help] of TIMED) {
      const sample = meter.sample(name, help);
      this.#byEndpoint.set(endpoint, () => (tookMs) => sample.add(tookMs));
    }
    for (const area of ["catalog", "health"]) {
      const plain = byService(meter, area, "service");
      const mesh = byService(meter, area, "connect");
      this.#byEndpoint.set(`${area}.service`, (args, value) =>
        ((args as ServiceArgs).connect ? mesh : plain)(args, value),
      );
    }
    this.#byEndpoint.set("health.ingress", byService(meter, "health", "ingress"));
  }

  /** Passes a request to `reads`, and counts it if it is answered. */
  measure<A, R>(request: QueryRequest<A, R>, reads: Pick<Reads, "query">): Answer<R> | Promise<Answer<R>> {
    const counting = this.#byEndpoint.get(request.endpoint.name);
    if (counting === undefined) return reads.query(request);
    const startedMs = this.#now();
    const count = ({ shared }: Answer<R>): void => {
      shared.countUse ??= counting(request.args, shared.read.value);
      shared.countUse(this.#now() - startedMs);
    };
    const answer = reads.query(request);
    if (answer instanceof Promise) answer.then(count, ignore);
    else count(answer);
    return answer;
  }
}

/** The caller of `measure` handles the error. */
function ignore(): void {}

function byService(meter: Meter, area: string, kind: string): Counting {
  const help = `Counts ${area} queries for ${kind} instances`;
  const all = meter.family(`${area}.${kind}.query`, help, ["service"]);
  const tagged = meter.family(`${area}.${kind}.query-tags`, `${help} with tags`, ["service", "tag"]);
  const empty = meter.family(`${area}.${kind}.not-found`, `${help} that found none`, ["service"]);
  return (args, value) => {
    // Another agent can send arguments of any type.
    const { service, tags } = args as ServiceArgs;
    const name = typeof service === "string" ? service.toLowerCase() : "";
    const tag = Array.isArray(tags)
      ? tags
          .filter((each) => typeof each === "string")
          .sort()
          .join()
      : "";
    const isEmpty = (value as readonly unknown[]).length === 0;
    const seriesMax = isEmpty ? NOT_FOUND_SERIES_MAX : SERIES_MAX;
    const increments = [all.incrementer([name], seriesMax)];
    if (tag !== "") increments.push(tagged.incrementer([name, tag], seriesMax));
    if (isEmpty) increments.push(empty.incrementer([name], seriesMax));
    return () => {
      for (const increment of increments) increment();
    };
  };
}
