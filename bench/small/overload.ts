// The trial in which an agent gets several times the requests that it can answer.
import { setTimeout as sleep } from "node:timers/promises";
import type { Container } from "./container.ts";
import { Crowd, steadily } from "./crowd.ts";
import { DailyWork } from "./daily-work.ts";
import type { SmallDatacenter } from "./datacenter.ts";
import type { Figures, Settings } from "./settings.ts";

const SETTLE_MS = 2000;
const BEST_SECONDS = 8;
const PROBE_MS = 200;
const NORMAL_PROBES = 10;
const RECOVERY_SECONDS_MAX = 60;

export async function overload(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  const { settings } = datacenter;
  const work = new DailyWork(datacenter);
  await work.start();
  const agent = await datacenter.target();
  await bestRate(agent, settings, settings.warm);
  datacenter.boost(false);
  const before = await bestRate(agent, settings, BEST_SECONDS);
  if (before === 0) throw new Error("no request succeeded even before the overload");

  const crowd = new Crowd(agent, settings);
  const fromMs = work.mark("overload");
  const good = await goodRate(crowd, settings, settings.factor * before);
  if (settings.leave) crowd.hangUp();
  datacenter.note("phase", "recovery");
  const [normal] = await Promise.all([secondsUntilNormal(agent), sleep(1000 * settings.timeout + PROBE_MS)]);
  crowd.hangUp();
  const use = datacenter.use(fromMs);
  const harm = await work.harm();

  // A compiler that was still warming up would flatter the ratio.
  datacenter.note("phase", "best rate");
  const after = await bestRate(agent, settings, BEST_SECONDS);
  Object.assign(figures, {
    "best rate before, a second": before,
    "best rate after": after,
    "good rate": good,
    "good rate, % of the best": (100 * good) / Math.max(before, after),
    outcomes: crowd.outcomes,
    "normal after, s": normal,
    ...use,
    ...harm,
  });
}

/** The rate of callers that each wait for their answer. */
async function bestRate(agent: Container, settings: Settings, seconds: number): Promise<number> {
  const crowd = new Crowd(agent, settings);
  const fromMs = performance.now() + SETTLE_MS;
  const toMs = fromMs + 1000 * seconds;
  let sent = 0;
  let good = 0;
  const call = async (): Promise<void> => {
    while (performance.now() < toMs) {
      if ((await crowd.request(settings, sent++)) !== "ok") await sleep(100);
      else if (performance.now() > fromMs && performance.now() < toMs) good++;
    }
  };
  await Promise.all(Array.from({ length: settings.kind === "large" ? 3 : 48 }, call));
  crowd.hangUp();
  return good / seconds;
}

/** The rate of successes in the second half, when the queues are full. */
async function goodRate(crowd: Crowd, settings: Settings, offered: number): Promise<number> {
  const halfMs = performance.now() + 500 * settings.seconds;
  let good = 0;
  const call = async (n: number): Promise<void> => {
    if ((await crowd.request(settings, n)) === "ok" && performance.now() > halfMs) good++;
  };
  await steadily(offered, call, settings.seconds);
  return (1000 * good) / (performance.now() - halfMs);
}

/** Probes overlap, so that one which hangs does not hide the moment of recovery. */
async function secondsUntilNormal(agent: Container): Promise<number | string> {
  const crowd = new Crowd(agent, { timeout: 1, connections: NORMAL_PROBES });
  const fromMs = performance.now();
  const passed = (): number => (performance.now() - fromMs) / 1000;
  /** When each probe succeeded, if it has. */
  const answers: (number | null)[] = [];
  const probe = async (): Promise<void> => {
    const n = answers.push(null) - 1;
    const outcomes = await Promise.all([crowd.put("normal"), crowd.lookUp("web-0")]);
    if (outcomes.every((outcome) => outcome === "ok")) answers[n] = passed();
  };
  for (; passed() < RECOVERY_SECONDS_MAX; await sleep(PROBE_MS)) {
    void probe();
    // The newest is still null, so a row that is too short never counts.
    const first = answers.find((_, n) => !answers.slice(n, n + NORMAL_PROBES).includes(null));
    if (first) return first;
  }
  return `over ${RECOVERY_SECONDS_MAX}`;
}
