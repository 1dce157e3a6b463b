// The steps that need the object's alarm. Any request runs overdue timers too, so a result alone proves no alarm.
// These steps send nothing while the work falls due, and then ask when the object woke.
import type { Read, ReadOptions } from "../../src/client/transport.ts";
import type { HealthCheck } from "../../src/client/types.ts";
import { NotTried, type Trial } from "../../src/features/doctor/try/trial.ts";
import { type DeploymentStep, type ObjectTimes, type Settings, timesOf } from "./step.ts";

/** A wake-up counts as the alarm's if it is at most this much before or after its time. */
const EARLY_MS = 1000;
const PUNCTUAL_MS = 5000;
/** Too late to be taken for the alarm, and too soon for the object to be asleep again. */
const ASK_AFTER_ROUND_MS = 7000;
/** Expired keys are deleted at multiples of this. */
const SWEEP_MS = 10_000;
const FIRST_RESULT_MS = 60_000;
const REMEDY = "Look for the alarm in the log: npx wrangler tail";

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const roundUp = (ms: number, unitMs: number): number => Math.ceil(ms / unitMs) * unitMs;

/** Says how punctual the alarm for `dueMs` was. @throws NotTried if something else may have woken the object */
export function alarmProof(seen: string, dueMs: number, { StartedMs }: ObjectTimes): string {
  const lateMs = StartedMs - dueMs;
  if (lateMs < -EARLY_MS)
    throw new NotTried(
      `${seen}, but the object was already awake, so it may not have needed its alarm`,
      "Try this step again with --only, and a longer --sleep. Checks or other clients may also keep the object awake.",
    );
  if (lateMs > PUNCTUAL_MS)
    throw new NotTried(
      `${seen}, but the object woke ${seconds(lateMs)} late, so a request may have woken it`,
      "Alarms are sometimes late, so try again. With CHECKER_REGIONS, HTTP checks never wake this object.",
    );
  return `${seen}; the alarm woke the object ${seconds(Math.max(0, lateMs))} after its time`;
}

/**
 * Waits with a blocking query, which the Worker holds while the object sleeps. Its `wait` outlasts every limit here,
 * because the Worker may call the object when that ends.
 */
function until<T>(
  trial: Trial,
  what: string,
  limitMs: number,
  read: (options: ReadOptions) => Promise<Read<T>>,
  holds: (value: T) => boolean,
): Promise<T> {
  const wait = async (options: ReadOptions): Promise<T> => {
    for (let index: number | bigint = 0; ;) {
      const answer: Read<T> = await read({ ...options, index, wait: "4m" });
      if (holds(answer.value)) return answer.value;
      // Asking again would be polling, which wakes the object.
      if (answer.index <= index) throw new Error(`a blocking query ended early, while waiting for ${what}`);
      index = answer.index;
    }
  };
  return trial.expect(what, wait, limitMs);
}

/** Waits until a check has an output, which a new one lacks. */
async function resultOf(trial: Trial, id: string, what: string, limitMs: number): Promise<HealthCheck> {
  const isResult = ({ CheckID, Output }: HealthCheck): boolean => CheckID === id && Output !== "";
  const read = (options: ReadOptions): Promise<Read<HealthCheck[]>> => trial.client.health.checks(trial.name, options);
  return (await until(trial, what, limitMs, read, (checks) => checks.some(isResult))).find(isResult)!;
}

const announce = ({ warn }: Settings, inMs: number): void => warn(`  the alarm is due in ${seconds(inMs)}`);

/** A TTL check turns critical while nobody calls the object. */
export const ttlCheck: DeploymentStep = {
  name: "ttl-check",
  remedy: REMEDY,
  async run(trial, settings) {
    const { sleepMs, lateMs } = settings;
    const dueMs = (await timesOf(trial)).TimeMs + sleepMs;
    const id = await trial.check("ttl", { TTL: `${sleepMs}ms`, Status: "passing" });
    announce(settings, sleepMs);
    const { Status } = await resultOf(trial, id, "the TTL to expire", sleepMs + lateMs);
    const times = await timesOf(trial);
    if (Status !== "critical") throw new Error(`the expired check is ${Status}`);
    if (times.TimeMs < dueMs - EARLY_MS) throw new Error("the check expired too early");
    return alarmProof("a TTL check turned critical", dueMs, times);
  },
};

/** An HTTP check passes, and the object wakes for a later round. A probe with the same result leaves no other trace. */
export const httpCheck: DeploymentStep = {
  name: "http-check",
  remedy: "To reach itself, a Worker needs the flag global_fetch_strictly_public. Or pass another --check-url.",
  async run(trial, settings) {
    const { sleepMs, checkUrl } = settings;
    const id = await trial.check("http", { HTTP: checkUrl, Interval: `${sleepMs}ms`, Status: "warning" });
    const confirmPassing = async (): Promise<void> => {
      const { Status, Output } = await resultOf(trial, id, "the check's result", FIRST_RESULT_MS);
      // The rest is the body of the reply, which may be private.
      if (Status !== "passing") throw new Error(`the check is ${Status}: ${Output.split(/ Output:|\n/)[0]}`);
    };
    await confirmPassing();
    const round = async ({ TimeMs }: ObjectTimes): Promise<{ dueMs: number; times: ObjectTimes }> => {
      // Rounds start at multiples of the interval.
      const dueMs = roundUp(TimeMs + sleepMs, sleepMs);
      announce(settings, dueMs - TimeMs);
      await trial.io.sleep(dueMs - TimeMs + ASK_AFTER_ROUND_MS, trial.signal);
      return { dueMs, times: await timesOf(trial) };
    };
    let { dueMs, times } = await round(await timesOf(trial));
    // Even an unused object is sometimes still awake, so it gets a second chance.
    if (times.StartedMs < dueMs - EARLY_MS) {
      settings.warn("  the object was still awake, so this waits for another round");
      ({ dueMs, times } = await round(times));
    }
    await confirmPassing();
    return alarmProof("an HTTP check passed before and after a round", dueMs, times);
  },
};

/** A key's TTL ends, and the sweep deletes it. */
export const expiry: DeploymentStep = {
  name: "expiry",
  remedy: REMEDY,
  async run(trial, settings) {
    const { sleepMs, lateMs } = settings;
    const { kv } = trial.client;
    const folder = `${trial.prefix}expiry/`;
    const key = `${folder}expiring`;
    await trial.put("expiry/permanent", "");
    const startMs = performance.now();
    await trial.write("a write with a TTL", (options) => kv.put(key, "", { ...options, ttlMs: sleepMs }));
    const { value: entry } = await trial.expect("a read", (options) => kv.get(key, options));
    if (performance.now() - startMs >= sleepMs)
      throw new NotTried("the requests took longer than the key's TTL", "Try a longer --sleep.");
    if (entry?.ExpiresAt === undefined) throw new Error("the new key is missing, or has no expiry time");
    const expiresMs = Date.parse(entry.ExpiresAt);
    const dueMs = roundUp(expiresMs, SWEEP_MS);
    announce(settings, sleepMs + dueMs - expiresMs);
    // A read hides an expired key by itself, but the list of names has it until the sweep.
    const names = await until(
      trial,
      "the key to be deleted",
      sleepMs + SWEEP_MS + lateMs,
      (options) => kv.keys(folder, options),
      (listed) => !listed.includes(key),
    );
    const times = await timesOf(trial);
    if (names.length === 0) throw new Error("a key without a TTL was deleted too");
    if (times.TimeMs < expiresMs - EARLY_MS) throw new Error("the key expired too early");
    return alarmProof("an expired key was deleted, and its watcher was told", dueMs, times);
  },
};
