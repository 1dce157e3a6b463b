// Plays steps that each begin at their own time on a stage, whether or not the earlier ones have ended.
import type { Limits, Usage } from "./account.ts";
import { START_MS, TOKEN } from "./stage-constants.ts";
import type { Stage } from "./stage.ts";

/** One step. Without a `path`, it makes no request. */
export interface TimedStep {
  readonly atMs: number;
  /** Names its result. */
  readonly as?: string;
  /** What follows `/v1/`. `<now>` is the time, and `<name>` the ID in that earlier result, or else its index. */
  readonly path?: string;
  readonly method?: string;
  readonly body?: unknown;
  /** Sends the body of that earlier result. */
  readonly bodyOf?: string;
  readonly token?: string;
  readonly limits?: Partial<Limits>;
  readonly evicts?: true;
}

/** The reply to a step, and how things stood when it had arrived. Of a stream, the body is the first event. */
export interface Outcome {
  readonly atMs: number;
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly usage: Usage;
  /** How often each host was called. */
  readonly calls: Record<string, number>;
  /** The rows in each stored table. */
  readonly rows: Record<string, number>;
}

/** @param aheadMs how far the monotonic clock is ahead of the wall clock */
export async function playTimeline(
  stage: Stage,
  { steps, aheadMs = 0 }: { steps: readonly TimedStep[]; aheadMs?: number },
): Promise<Record<string, Outcome>> {
  performance.now = () => Date.now() + aheadMs;
  const outcomes: Record<string, Outcome> = {};
  const bodies = new Map<string, Uint8Array<ArrayBuffer>>();
  const ask = ({ path, method = "GET", body, bodyOf, token = TOKEN }: TimedStep): Promise<Response> => {
    const target = path!.replace(/<(.*)>/, (_, name) => {
      if (name === "now") return String(Date.now());
      const { body: earlier, headers } = outcomes[name]!;
      return /^\{\s*"ID": ?"([^"]*)"/.exec(earlier)?.[1] ?? headers["x-consul-index"]!;
    });
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const init = { method, body: bodyOf === undefined ? text : bodies.get(bodyOf)! };
    return stage.fetch(`https://dc1.test/v1/${target}`, { ...init, headers: { "X-Consul-Token": token } });
  };
  const play = async (step: TimedStep): Promise<void> => {
    await stage.sleep(START_MS + step.atMs - stage.time.now());
    stage.account.limits = { ...stage.account.limits, ...step.limits };
    if (step.evicts) stage.object.evict();
    const reply = step.path === undefined ? new Response() : await ask(step);
    const bytes = await bytesOf(reply);
    if (step.as === undefined) {
      if (reply.status >= 400 && reply.status !== 404)
        throw new Error(`${step.path}: ${reply.status} ${new TextDecoder().decode(bytes)}`);
      return;
    }
    bodies.set(step.as, bytes);
    outcomes[step.as] = {
      atMs: stage.time.now() - START_MS,
      status: reply.status,
      headers: Object.fromEntries(reply.headers),
      body: new TextDecoder().decode(bytes),
      usage: { ...stage.account.usage },
      calls: Object.fromEntries(stage.calls),
      rows: stage.storedRows(),
    };
  };
  await Promise.all(steps.map(play));
  return outcomes;
}

async function bytesOf(reply: Response): Promise<Uint8Array<ArrayBuffer>> {
  if (reply.headers.get("content-type")?.startsWith("text/event-stream") !== true)
    return new Uint8Array(await reply.arrayBuffer());
  // The stream stays open, as that of a client that goes on watching.
  return (await reply.body!.getReader().read()).value!;
}
