// The clock, and whether what the page shows is current.
import { computed, effect, signal } from "@preact/signals";
import { agent, api, isRefusal, statusOf } from "./agent.ts";

const HIDDEN_MS = 5000;
const PROBE_MS = 3000;
const PROBE_TIMEOUT_MS = 10_000;

export const now = signal(Date.now());
/** False once the tab has been hidden for a while. It then holds no connection. */
export const isSeen = signal(true);
export const noLeaderSince = signal<number | null>(null);
export const leader = signal("");

/** A Worker's datacenter sleeps after this long without a request. */
const SLEEP_MS = 10_000;
/** When the stream last brought a state or a change. */
export const heardMs = signal(Date.now());
/** Inferred from silence, because asking would wake the datacenter. */
export const isAsleep = computed(() => agent.value?.Sleeps === true && now.value - heardMs.value > SLEEP_MS);

/** When each failing connection first failed. */
const failures = signal<ReadonlyMap<unknown, number>>(new Map());
export const lostSince = computed(() => (failures.value.size === 0 ? null : Math.min(...failures.value.values())));

export function report(connection: unknown, isFailing: boolean): void {
  if (failures.peek().has(connection) === isFailing) return;
  const next = new Map(failures.peek());
  if (isFailing) next.set(connection, Date.now());
  else next.delete(connection);
  failures.value = next;
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export function watchConnection(): void {
  setInterval(() => (now.value = Date.now()), 1000);
  let timer = 0;
  const onVisibility = (): void => {
    clearTimeout(timer);
    if (document.hidden) timer = setTimeout(() => (isSeen.value = false), HIDDEN_MS);
    else isSeen.value = true;
  };
  document.addEventListener("visibilitychange", onVisibility);
  onVisibility();
  for (const event of ["online", "offline"])
    addEventListener(event, () => report(navigator, !navigator.onLine && agent.value?.Sleeps === true));
  effect(() => {
    if (agent.value === null || agent.value.Sleeps || !isSeen.value) return undefined;
    const stop = new AbortController();
    void probe(stop.signal);
    return () => stop.abort();
  });
}

/** A quiet stream looks the same as a dead network or a lost quorum, so the page also asks who leads. */
async function probe(stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    try {
      leader.value = (await api.read<string>("status/leader", { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })).value;
      noLeaderSince.value = leader.value === "" ? (noLeaderSince.value ?? Date.now()) : null;
      report(probe, false);
    } catch (error) {
      if (statusOf(error) === 0) noLeaderSince.value = null;
      report(probe, !isRefusal(error));
    }
    await pause(PROBE_MS);
  }
}
