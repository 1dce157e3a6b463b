// The receivers of alerts, as the servers' HTTP client reaches them, and their faults.
import type { SecretSetting, AlertsConfig, ReceiverConfig } from "../../../src/config/alerts.ts";
import type { HttpProbeAnswer, HttpProbeRequest } from "../../../src/platform.ts";
import type { Random } from "../../../src/util/random.ts";
import type { FaultKind } from "../faults/fault-kind.ts";
import type { SimAgent } from "../sim-agent.ts";
import { between, chance, pick } from "../streams.ts";
import type { World } from "../world.ts";

const MOODS = {
  "receiver-slow": "a receiver of alerts takes up to 15 s, so some requests arrive after their timeout",
  "receiver-down": "a receiver of alerts refuses connections",
  "receiver-busy": "a receiver of alerts answers 429 or 503, sometimes with Retry-After",
  "receiver-mute": "a receiver of alerts accepts messages, and its replies are lost",
};
type Mood = keyof typeof MOODS;

const secret = (value = ""): SecretSetting => ({ key: "", value, file: "" });
const receiver = (name: string, more: Partial<ReceiverConfig<SecretSetting>>): ReceiverConfig<SecretSetting> => ({
  name,
  format: "webhook",
  severity: "critical",
  services: [],
  includeOutput: false,
  url: secret(`http://${name}.invalid/`),
  secret: secret(),
  ...more,
});

/** The receivers of every run. */
export const RECEIVERS: readonly ReceiverConfig<SecretSetting>[] = [
  receiver("hook", {}),
  receiver("eager", { severity: "warning", includeOutput: true }),
  receiver("chat", { format: "slack" }),
  receiver("manager", { format: "alertmanager" }),
];

/** The times that a seed chooses. */
export type AlertTimes = Pick<AlertsConfig, "afterMs" | "clearAfterMs">;

export const makeAlertTimes = (random: Random): AlertTimes => ({
  afterMs: pick(random, [0, 2000, 5000, 10_000]),
  clearAfterMs: pick(random, [0, 2000, 10_000]),
});

export const alertsConfigOf = (times: AlertTimes | undefined): AlertsConfig<SecretSetting> | null =>
  times === undefined ? null : { ...times, receivers: RECEIVERS, pageUrl: "", heartbeatUrl: secret() };

/** A request that a receiver has accepted. */
export interface Accepted {
  readonly receiver: string;
  /** The `webhook-id`, or "". */
  readonly id: string;
  readonly body: string;
  /** A later request, or one from a later leader, was accepted before it. */
  readonly isOvertaken: boolean;
}

export class SimReceivers {
  /** The active faults, as "MOOD RECEIVER". */
  readonly moods: string[] = [];
  onAccepted: (accepted: Accepted) => void = () => {};
  readonly #world: World;
  readonly #newest = new Map<string, readonly [term: number, serial: number]>();
  #serial = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** A request that has left its server arrives, even if that server dies or stops waiting. */
  request(agent: SimAgent, life: number, { url, headers, body }: HttpProbeRequest): Promise<HttpProbeAnswer> {
    const world = this.#world;
    const random = world.random("receivers");
    const name = new URL(url).hostname.split(".")[0]!;
    const is = (mood: Mood, share: number): boolean => {
      const holds = this.moods.includes(`${mood} ${name}`) && chance(random, share);
      if (holds) world.fire(mood);
      return holds;
    };
    const delayMs = (): number => between(random, 1, is("receiver-slow", 0.7) ? 15_000 : 300);
    return new Promise((resolve, reject) => {
      if (agent.life !== life) return;
      const term = agent.server?.raft.term ?? 0;
      const serial = ++this.#serial;
      const reply = (settle: () => void): void => void world.after(delayMs(), () => agent.run(life, settle));
      const answer = (status: number, retryAfter?: string): void =>
        reply(() => resolve({ status, reason: "", body: null, retryAfter }));
      if (is("receiver-down", 1)) return reply(() => reject(new Error("connection refused")));
      if (is("receiver-busy", 0.8)) return answer(pick(random, [429, 503]), pick(random, [undefined, "1", "20"]));
      world.after(delayMs(), () => {
        const [newestTerm, newestSerial] = this.#newest.get(name) ?? [0, 0];
        const isOvertaken = (term - newestTerm || serial - newestSerial) < 0;
        if (!isOvertaken) this.#newest.set(name, [term, serial]);
        const id = headers.find(([header]) => header === "webhook-id")?.[1] ?? "";
        world.trace(`${name} accepts from ${agent.name}: ${id} ${body}`);
        this.onAccepted({ receiver: name, id, body, isOvertaken });
        if (!is("receiver-mute", 0.7)) answer(200);
        else if (chance(random, 0.5)) reply(() => reject(new Error("connection reset")));
      });
    });
  }
}

export const receiverFaults: readonly FaultKind[] = Object.entries(MOODS).map(([name, what]) => ({
  name,
  what,
  isAlerts: true,
  everyMs: 15_000,
  lastsMs: [2000, 40_000],
  begin({ receivers: { moods } }, random) {
    const mood = `${name} ${pick(random, RECEIVERS).name}`;
    moods.push(mood);
    return () => void moods.splice(moods.indexOf(mood), 1);
  },
}));
