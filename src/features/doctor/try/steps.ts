// What `try` tries. A step returns what it has seen, and throws if that is not what it should be.
import type { AgentFacts } from "../../../doctor/facts.ts";
import { ClientError } from "../../../client/transport.ts";
import type { HealthCheck, KeyValue } from "../../../client/types.ts";
import { messagesOf } from "../../../client/watch/watch-stream.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { text } from "../../../util/bytes.ts";
import { ABANDONED_TTL, isDenied, NotTried, type Trial } from "./trial.ts";

/** What the flags and the kind of agent decide. */
export interface StepSettings {
  readonly isWorker: boolean;
  readonly sleepMs: number;
  /** Empty if there is none to check. */
  readonly checkUrl: string;
}

/** One line of the report. */
export interface TrialStep {
  readonly name: string;
  /** The rights that it needs. */
  readonly rights: readonly string[];
  /** What to do if it fails. */
  readonly remedy: string;
  run(trial: Trial, settings: StepSettings): Promise<string>;
}

const KEYS = 'key:write on the prefix "proconsul-try/"';
const SESSIONS = "session:write on the agent's node";
const SERVICE = ['service:write on the prefix "proconsul-try-"', "node:read on the agent's node"];
const READ_LOG = "Read the agent's log. For a Worker: npx wrangler tail";
/** Time for a blocking query to arrive before the change that it waits for. */
const ARRIVAL_MS = 500;
/** Long enough for an object to drop its timer, so that only its alarm can end the TTL. */
const TTL_SECONDS = 3;
/** Cloudflare may be late with an alarm. */
const CHECK_MS = 60_000;

function confirm(holds: boolean, otherwise: string): void {
  if (!holds) throw new Error(otherwise);
}

const valueOf = (entry: KeyValue | null): string | null => entry && text(entry.Value);

const read = (trial: Trial, key: string): ReturnType<Trial["client"]["kv"]["get"]> =>
  trial.expect("a read", (options) => trial.client.kv.get(trial.prefix + key, options));

/** Opens a blocking query and a stream. Returns a function that changes their key, and expects both to tell. */
async function openWatches(trial: Trial, key: string): Promise<() => Promise<void>> {
  const { client, prefix, signal } = trial;
  await trial.put(key, "before");
  const { index } = await read(trial, key);
  const blocked = client.kv.get(prefix + key, { index, wait: "10m", signal });
  blocked.catch(() => {});
  const { body } = await trial.expect("the stream to open", () =>
    client.transport.send({ method: "GET", path: `watch/kv/${prefix}${key}`, options: { signal } }),
  );
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  signal.addEventListener("abort", () => void reader.cancel().catch(() => {}));
  const messages = messagesOf(() => reader.read());
  const streamed = (wanted: string): Promise<void> =>
    trial.expect("the stream's message", async () => {
      for (;;) {
        const { done, value } = await messages.next();
        if (done) throw new Error("the stream ended early");
        const row = value.Changes?.[0]?.Value as { Value: string } | undefined;
        if (row !== undefined && text(decodeBase64(row.Value)) === wanted) return;
      }
    });
  await streamed("before");
  return async () => {
    await trial.put(key, "after");
    const { value } = await trial.expect("the blocking query's answer", () => blocked);
    confirm(valueOf(value) === "after", "the blocking query ended before the change");
    await streamed("after");
  };
}

/** Waits with blocking queries, which leave an object asleep, until a check in the catalog is as wanted. */
function checkWhen(trial: Trial, id: string, what: string, is: (check: HealthCheck) => boolean): Promise<HealthCheck> {
  return trial.expect(
    what,
    async (options) => {
      for (let index: number | bigint = 0; ;) {
        const answer = await trial.client.health.checks(trial.name, { ...options, index, wait: "2m" });
        if (answer.filteredByAcls) throw new ClientError(403, "", "ACLs hide the check");
        const check = answer.value.find(({ CheckID }) => CheckID === id);
        if (check !== undefined && is(check)) return check;
        index = answer.index;
      }
    },
    CHECK_MS,
  );
}

/** When the agent started, which an object does at each wake-up. Or else why that is not known. */
async function startOf(trial: Trial): Promise<number | NotTried> {
  try {
    const facts = await trial.expect("the agent's facts", (options) =>
      trial.client.transport.read<Partial<AgentFacts>>("agent/doctor", options, {}, {}),
    );
    return (
      facts.value.StartedMs ??
      new NotTried("the agent does not tell when it woke", "Check that the address is a Worker's.")
    );
  } catch (error) {
    if (!isDenied(error)) throw error;
    return new NotTried("the token may not ask when it woke", "Use a token with agent:read on the agent's node.");
  }
}

const write: TrialStep = {
  name: "write",
  rights: [KEYS],
  remedy: READ_LOG,
  async run(trial) {
    const value = `${trial.name} ✓`;
    await trial.put("write", value);
    confirm(valueOf((await read(trial, "write")).value) === value, "the read did not return what was written");
    return "a key was written and read back";
  },
};

const watch: TrialStep = {
  name: "watch",
  rights: [KEYS],
  remedy: "Look for a proxy that buffers replies or ends idle connections. Consul has no streams.",
  async run(trial) {
    const change = await openWatches(trial, "watch");
    await trial.io.sleep(ARRIVAL_MS, trial.signal);
    await change();
    return "a blocking query and a stream both reported a change";
  },
};

const lock: TrialStep = {
  name: "lock",
  rights: [KEYS, SESSIONS],
  remedy: READ_LOG,
  async run(trial) {
    const holder = await trial.session();
    const rival = await trial.session();
    confirm(await trial.put("lock", "", { acquire: holder }), "a free lock was refused");
    confirm(!(await trial.put("lock", "", { acquire: rival })), "a second session got a lock that was held");
    confirm(await trial.put("lock", "", { release: holder }), "the holder could not release its lock");
    confirm(await trial.put("lock", "", { acquire: rival }), "a second session did not get the released lock");
    return "a second session got the lock only after its release";
  },
};

const sleep: TrialStep = {
  name: "sleep",
  rights: [KEYS, SESSIONS, ...SERVICE],
  remedy: `A deployment ends watches, so try again if there was one. ${READ_LOG}`,
  async run(trial, { isWorker, sleepMs }) {
    const holder = await trial.session();
    const rival = await trial.session();
    confirm(await trial.put("held", "", { acquire: holder }), "a free lock was refused");
    const id = await trial.check("sleep", { TTL: ABANDONED_TTL, Status: "passing" });
    await checkWhen(trial, id, "the check to reach the catalog", ({ Status }) => Status === "passing");
    const change = await openWatches(trial, "sleep");
    const before = isWorker ? await startOf(trial) : null;
    await trial.io.sleep(sleepMs, trial.signal);
    const after = isWorker ? await startOf(trial) : null;

    confirm((await read(trial, "held")).value?.Session === holder, "the lock was lost");
    confirm(!(await trial.put("held", "", { acquire: rival })), "a second session got a lock that was held");
    await change();
    const { value: checks } = await trial.expect("the agent's checks", (options) =>
      trial.client.agent.checks({ ...options, filter: `ServiceID == "${trial.name}"` }),
    );
    confirm(checks[id]?.Status === "passing", `a passing TTL check is now ${checks[id]?.Status ?? "gone"}`);

    const seen = `the watches, the lock and the TTL check are as before, after ${sleepMs / 1000} s`;
    if (!isWorker) return `${seen} (only a Worker sleeps)`;
    const unproven = `${seen}, but a sleep is not proven`;
    for (const start of [before, after])
      if (start instanceof NotTried) throw new NotTried(`${unproven}: ${start.message}`, start.remedy);
    if (after !== before) return `the object slept, and ${seen}`;
    const remedy = "Checks or other clients may keep it awake. Try at a quiet time, or with -sleep=3m.";
    throw new NotTried(`${unproven}: the object stayed awake`, remedy);
  },
};

const ttlCheck: TrialStep = {
  name: "ttl-check",
  rights: SERVICE,
  remedy: `On Cloudflare, the object's alarm makes a TTL expire. ${READ_LOG}`,
  async run(trial) {
    const id = await trial.check("ttl", { TTL: `${TTL_SECONDS}s`, Status: "passing" });
    await checkWhen(
      trial,
      id,
      "the TTL to expire",
      ({ Status, Output }) => Status === "critical" && /TTL/.test(Output),
    );
    return `a TTL of ${TTL_SECONDS} s expired by itself`;
  },
};

const httpCheck: TrialStep = {
  name: "http-check",
  rights: SERVICE,
  remedy:
    "Give -check-url a URL that the agent can reach. A Worker needs a DNS name, and the compatibility flag global_fetch_strictly_public to reach itself.",
  async run(trial, { checkUrl }) {
    if (checkUrl === "") throw new NotTried("there is no URL to check", "Give one with -check-url.");
    // A result reaches the catalog at once only if it changes the status.
    const id = await trial.check("http", { HTTP: checkUrl, Interval: "2s", Status: "warning" });
    const { Status, Output } = await checkWhen(trial, id, "the check's first result", (check) => check.Output !== "");
    // The rest is the body of the reply, which may be private.
    confirm(Status === "passing", `the check is ${Status}: ${Output.split(/ Output:|\n/)[0]}`);
    return `the agent checked ${checkUrl}`;
  },
};

/** The steps, in order. The HTTP check would keep an object awake, so it comes after the sleep. */
export const STEPS: readonly TrialStep[] = [write, watch, lock, sleep, ttlCheck, httpCheck];
