// Plays a list of steps about health checks on a stage, and returns what some of them saw.
import type { Usage } from "./account.ts";
import { TOKEN } from "./stage-constants.ts";
import type { Delivery, Stage } from "./stage.ts";

/** One thing to do. A `look` makes a request, which renews the object's allowance of calls. */
export type Step =
  | { put: string; body?: unknown }
  | { waitMs: number }
  | { host: string; status: number }
  | "evict"
  | "reset"
  | "look";

/** A check as the API shows it. */
export interface Shown {
  Status: string;
  Output: string;
  ModifyIndex: number;
}

/** The result of a `look`. The counts are those since the last `reset`. */
export interface Look {
  usage: Usage;
  calls: Record<string, number>;
  deliveries: Delivery[];
  agent: Record<string, Shown>;
  catalog: Record<string, Shown>;
}

/** Returns one result for each `look`. */
export async function playSteps(stage: Stage, steps: readonly Step[]): Promise<Look[]> {
  const ask = async (path: string, init: RequestInit = {}): Promise<string> => {
    const reply = await stage.fetch(`https://dc1.test/v1/${path}`, { ...init, headers: { "X-Consul-Token": TOKEN } });
    const text = await reply.text();
    if (!reply.ok) throw new Error(`${path}: ${reply.status} ${text}`);
    return text;
  };
  const looks: Look[] = [];
  for (const step of steps) {
    if (step === "evict") stage.object.evict();
    else if (step === "reset") {
      stage.account.midnight();
      stage.calls.clear();
    } else if (step === "look") {
      const counts = { usage: { ...stage.account.usage }, calls: Object.fromEntries(stage.calls) };
      const listed = JSON.parse(await ask("health/state/any")) as (Shown & { CheckID: string })[];
      const catalog = Object.fromEntries(listed.map((check) => [check.CheckID, check]));
      looks.push({
        ...counts,
        deliveries: [...stage.deliveries],
        catalog,
        agent: JSON.parse(await ask("agent/checks")),
      });
    } else if ("put" in step) await ask(step.put, { method: "PUT", body: JSON.stringify(step.body ?? {}) });
    else if ("host" in step) stage.statuses.set(step.host, step.status);
    else await stage.sleep(step.waitMs);
  }
  return looks;
}
