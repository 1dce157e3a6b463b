// Reads one local service, blocking on its content hash. A proxy reads its own registration this way, so central
// defaults apply here. They are never stored in the registration, where they would outlive their config entries.
import { type ProxyDefaults, proxyNames, withProxyDefaults } from "../../features/mesh/config-entry/proxy-merge.ts";
import { proxyDefaultsGet } from "../../features/mesh/endpoints/central-config.ts";
import { type Answer, ANY_AGE, type QueryOptions } from "../../rpc/answer.ts";
import { askedBy, newRequest, onAbort, READ_NOW } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import type { Agent } from "../agent.ts";
import { tokenFor } from "../local/catalog-diff.ts";
import type { LocalService } from "../local/local-state.ts";
import { hashedAgentService } from "../local/local-view.ts";
import { untilChanged } from "./local-wait.ts";

/** The pause before the defaults are requested again after a failure. */
const RETRY_MS = 5000;

/** Returns the service once its hash differs from `hash`, or the wait is over. @throws OperationalError `not-found` */
export async function readLocalService(
  agent: Agent,
  id: string,
  hash: string,
  read: QueryOptions,
): Promise<ReturnType<typeof hashedAgentService>> {
  const {
    local: { state },
    timers,
    platform,
  } = agent;
  const endMs = platform.now() + read.waitMs;
  // The client may disconnect while the defaults are being read, so listen for the whole time.
  const gone = new AbortController();
  const forget = read.onGone?.(() => gone.abort());
  try {
    for (;;) {
      const record = state.services.get(id);
      if (record === undefined) throw new OperationalError("not-found", `unknown service ID: ${id}`);
      const ask = defaultsReader(agent, record);
      const defaults = ask && (await ask(READ_NOW));
      const service = defaults ? withProxyDefaults(record.service, defaults.shared.read.value) : record.service;
      const shown = hashedAgentService(service, agent.datacenter);
      const leftMs = endMs - platform.now();
      if (shown.ContentHash !== hash || leftMs <= 0 || gone.signal.aborted) return shown;
      if (state.services.get(id) !== record) continue;
      const subscribe = (changed: () => void): (() => void) => {
        const stops = [state.watchService(id, changed), ask && watchDefaults(agent, ask, defaults, changed)];
        return () => stops.forEach((stop) => stop?.());
      };
      await untilChanged(timers, { ...read, waitMs: leftMs, onGone: onAbort(gone.signal) }, subscribe, () => true);
    }
  } finally {
    forget?.();
  }
}

/** Resolves to null if the servers refuse or do not answer. The agent's own services must stay readable then. */
type DefaultsReader = (read: QueryOptions) => Promise<Answer<ProxyDefaults> | null>;

/** Null if no defaults apply to the service. */
function defaultsReader({ config, route, tokens, log }: Agent, record: LocalService): DefaultsReader | null {
  const names = config.enableCentralServiceConfig ? proxyNames(record.service) : null;
  if (names === null) return null;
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
