// Reads a service's discovery chain, the health of its targets, and the status of the clients that follow it.
import type { Signal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import { entry } from "../../src/causes/catalog.ts";
import type { ChainTarget, DiscoveryChain } from "../../src/types/discovery-chain.ts";
import type { XdsServiceStatus } from "../../src/types/xds.ts";
import { healthyIn, type InstanceRow } from "../model/routes.ts";
import { api, get, inTime, statusOf } from "./agent.ts";
import { lastConfigChange } from "./config.ts";
import { now } from "./connection.ts";
import { unlessOff } from "./intentions.ts";
import { type PageReading, useRead } from "./reads.ts";
import { catalog, journal } from "./store.ts";

const SOON_MS = 1000;
const USUAL_MS = 10_000;
const RARE_MS = 30_000;
/** The leader asks every agent for the status, so a larger datacenter is asked rarely. */
const FEW_AGENTS = 50;

const running = new Map<string, Promise<unknown>>();

/** Like `useRead`, but reads again only while `isInView`. Equal reads that overlap share one request. */
function useReadInView<T>(
  isInView: Signal<boolean>,
  name: string,
  read: () => Promise<T>,
  version: string,
  everyMs?: number | ((last: T) => number),
): PageReading<T> {
  const last = useRef<PageReading<T>>({ isLoaded: false });
  const key = name + version;
  const shared = (): Promise<T> =>
    isInView.peek() || !(last.current.isLoaded || last.current.error)
      ? (entry(running, key, () => read().finally(() => running.delete(key))) as Promise<T>)
      : new Promise(() => {});
  return (last.current = useRead(name, shared, version + isInView.value, everyMs));
}

/** The value is null if the agent has no chains, or they are off. */
export function useChain(isInView: Signal<boolean>, service: string): PageReading<DiscoveryChain | null> {
  const path = `discovery-chain/${encodeURIComponent(service)}`;
  const read = () =>
    get<{ Chain: DiscoveryChain } | null>(path, { bounded: true }, null).then((to) => to && to.Chain, unlessOff);
  return useReadInView(isInView, path, read, `${JSON.stringify(lastConfigChange())}`);
}

/** The number of a target's healthy instances, and whether ACLs have hidden any. The value is null for a peer's. */
export function useHealth(isInView: Signal<boolean>, target: ChainTarget) {
  const { Service, Datacenter, Subset, Peer } = target;
  const read = async () => {
    if (Peer) return null;
    const { value, filteredByAcls } = await api.read<InstanceRow[]>(
      `health/service/${encodeURIComponent(Service)}`,
      { ...inTime(), filter: Subset?.Filter },
      { dc: Datacenter },
    );
    return { healthy: healthyIn(value, target), filteredByAcls };
  };
  // The clock spaces the reads of a busy service a second apart.
  const changed = useMemo(
    () =>
      JSON.stringify([
        catalog.peek().services.get(Service)?.counts,
        journal.peek().history.lastMs("services", Service),
      ]),
    [now.value],
  );
  return useReadInView(isInView, JSON.stringify(target), read, changed);
}

/** The status is null if the agent cannot tell it. `isCurrent` is false if the rules may have changed since. */
export function useStatus(isInView: Signal<boolean>, service: string, chain: DiscoveryChain | null | undefined) {
  const rules = JSON.stringify([chain, lastConfigChange()]);
  const changedMs = useMemo(Date.now, [rules]);
  const path = `xds/service/${encodeURIComponent(service)}`;
  const read = async () => ({
    rules,
    status: await get<XdsServiceStatus>(path).catch((error) => {
      if ([404, 501].includes(statusOf(error))) return null;
      throw error;
    }),
  });
  const { value, error } = useReadInView(isInView, path, read, rules, ({ status }) => {
    const clients = status?.Agents.flatMap(({ Clients }) => Clients) ?? [];
    const mostMs = clients.length > 0 && status!.Asked <= FEW_AGENTS ? USUAL_MS : RARE_MS;
    // A client usually answers within a second of a change. The pauses double for one that does not.
    return clients.some(({ State }) => State === "pending")
      ? Math.min(SOON_MS + Date.now() - changedMs, mostMs)
      : mostMs;
  });
  return { status: error ? undefined : value?.status, error, isCurrent: value?.rules === rules };
}
