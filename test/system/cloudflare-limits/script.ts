// Plays a list of steps on a stage, each at its own time, and records all that a user could see.
import { START_MS, TOKEN } from "./stage-constants.ts";
import type { Delivery, Stage } from "./stage.ts";

/** A request. `<from-3>` in it stands for the ID in the reply to step 3. */
export interface Asking {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
}

/** One step: a request, or a change in what a host answers. */
export type Step = { readonly atMs: number } & (Asking | { readonly host: string; readonly status: number });

/** What a user could see. IDs are random, so they are numbered. */
export interface Transcript {
  readonly replies: readonly { asked: string; status: number; index: string | null; body: string }[];
  readonly deliveries: readonly Delivery[];
  readonly instances: number;
}

const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;
/** Shorter than the time after which the object drops its timer. */
const POKE_MS = 900;

/**
 * @param isKeptBusy whether a client asks all the time, so that the object runs as it would on a machine
 */
export async function playScript(
  stage: Stage,
  { steps, isKeptBusy }: { steps: readonly Step[]; isKeptBusy: boolean },
): Promise<Transcript> {
  const ask = ({ method, path, body }: Asking): Promise<Response> =>
    stage.fetch(`https://dc1.test${path}`, { method, body: body ?? null, headers: { "X-Consul-Token": TOKEN } });
  const poke = (): void => {
    void ask({ method: "GET", path: "/v1/status/leader" }).then((reply) => reply.text());
    stage.time.after(POKE_MS, poke);
  };
  if (isKeptBusy) poke();

  const numbers = new Map<string, string>();
  const numbered = (text: string): string =>
    text.replaceAll(UUID, (id) => numbers.get(id) ?? numbers.set(id, `<id-${numbers.size}>`).get(id)!);
  const made = new Map<number, string>();
  const filled = (text: string): string => text.replaceAll(/<from-(\d+)>/g, (_, at) => made.get(Number(at)) ?? "none");
  const replies: Transcript["replies"][number][] = [];
  for (const [at, step] of steps.entries()) {
    await stage.sleep(START_MS + step.atMs - stage.time.now());
    if ("host" in step) {
      stage.statuses.set(step.host, step.status);
      continue;
    }
    const reply = await ask({ ...step, path: filled(step.path), ...(step.body && { body: filled(step.body) }) });
    const body = await reply.text();
    made.set(at, /"ID": ?"([^"]*)"/.exec(body)?.[1] ?? "none");
    const asked = `step ${at}, at ${step.atMs} ms: ${step.method} ${step.path} ${step.body ?? ""}`;
    replies.push({ asked, status: reply.status, index: reply.headers.get("x-consul-index"), body: numbered(body) });
  }
  const deliveries = stage.deliveries.map((delivery) => ({ ...delivery, body: numbered(delivery.body) }));
  return { replies, deliveries, instances: stage.object.instances };
}
