// A proxy reads its own registration from its agent, so central defaults apply there. They are never stored in the
// registration, where they would outlive their config entries.
import type { Agent } from "../../agent/agent.ts";
import { tokenFor } from "../../agent/local/catalog-diff.ts";
import type { AmendedService } from "../../agent/local/local-agent.ts";
import type { LocalService } from "../../agent/local/local-state.ts";
import { type Answer, ANY_AGE, type QueryOptions } from "../../rpc/answer.ts";
import { askedBy, newRequest, onAbort, READ_NOW } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import { type ProxyDefaults, type ProxyNames, proxyNames, withProxyDefaults } from "./config-entry/proxy-merge.ts";
import { proxyDefaultsGet } from "./endpoints/central-config.ts";
import { runningStreams } from "./xds/running-streams.ts";

/** The pause before the defaults are requested again after a failure. */
const RETRY_MS = 5000;
/** How long to wait for the servers if the agent follows the defaults for a sidecar anyway. */
const WAIT_MS_MAX = 200;

/** Returns the service with its defaults, or null if none apply to it. */
export function withLocalDefaults(agent: Agent, record: LocalService): Promise<AmendedService> | null {
  const names = agent.config.enableCentralServiceConfig ? proxyNames(record.service) : null;
  if (names === null) return null;
  const ask = defaultsReader(agent, record, names);
  const followed = runningStreams.get(agent)?.defaultsOf(names);
  return new Promise<Answer<ProxyDefaults> | null>((resolve, reject) => {
    // `connect envoy` reads this, and a sidecar must start at once while the servers hang.
    const timer = followed === undefined ? null : agent.timers.after(WAIT_MS_MAX, () => resolve(null));
    void ask(READ_NOW)
      .then(resolve, reject)
      .then(() => agent.timers.cancel(timer));
  }).then((answer) => {
    const defaults = answer?.shared.read.value ?? followed;
    return {
      service: defaults ? withProxyDefaults(record.service, defaults) : record.service,
      watch: (changed) => watchDefaults(agent, ask, answer, changed),
    };
  });
}

/** Resolves to null if the servers refuse or do not answer. The agent's own services must stay readable then. */
type DefaultsReader = (read: QueryOptions) => Promise<Answer<ProxyDefaults> | null>;

function defaultsReader({ route, tokens, log }: Agent, record: LocalService, names: ProxyNames): DefaultsReader {
  return async (read) => {
    try {
      const options: QueryOptions = { ...read, consistency: "stale", cache: ANY_AGE };
      return await route.query(newRequest(proxyDefaultsGet, names, askedBy(tokenFor(record, tokens)), options));
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      if (read.index === 0)
        log.warn("failed to read a proxy's central defaults", { service: record.service.ID, error });
      return null;
    }
  };
}

/** Calls `changed` when the defaults should be read again. Returns a function that cancels this. */
function watchDefaults(
  { timers, defaultQuery }: Agent,
  ask: DefaultsReader,
  known: Answer<ProxyDefaults> | null,
  changed: () => void,
): () => void {
  const over = new AbortController();
  const ended = (answer: Answer<ProxyDefaults> | null): void => {
    if (over.signal.aborted) return;
    // Without servers, the cache may return its old answer at once.
    if (answer !== null && answer.index !== known?.index) return changed();
    const timer = timers.after(RETRY_MS, changed);
    over.signal.addEventListener("abort", () => timers.cancel(timer));
  };
  if (known === null) ended(null);
  else ask({ ...defaultQuery, index: known.index, onGone: onAbort(over.signal) }).then(ended, () => ended(null));
  return () => over.abort();
}
