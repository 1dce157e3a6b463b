// What one watcher of a key that never changes adds to the requests of a day. It runs on a stage.
import { createClient } from "../../../src/client/index.ts";
import { TOKEN } from "./stage-constants.ts";
import type { Stage } from "./stage.ts";

/** How the key is watched, and whether a health check keeps the object awake. */
export interface WatcherCase {
  readonly by: "stream" | "blocking query";
  readonly hasCheck: boolean;
}

const HOUR_MS = 3_600_000;
const ADDRESS = "https://dc1.test";

/** Compares an hour with the watcher with one without it, and scales the difference up to a day. */
export async function idleWatcher(stage: Stage, { by, hasCheck }: WatcherCase): Promise<Record<string, number>> {
  const consul = createClient({ address: ADDRESS, fetch: stage.fetch, token: TOKEN, waitUntil() {} });
  const get = (path: string) => stage.fetch(ADDRESS + path, { headers: { "X-Consul-Token": TOKEN } });
  await consul.kv.put("flag", "on");
  if (hasCheck) await consul.registerUrl("api", "https://api.test", { checkPath: "/health" });

  async function anHour() {
    await stage.sleep(60_000);
    stage.account.midnight();
    await stage.sleep(HOUR_MS);
    return { ...stage.account.usage };
  }
  async function watch(): Promise<void> {
    if (by === "stream") {
      const reader = (await get("/v1/watch/kv/flag")).body!.getReader();
      while (!(await reader.read()).done);
    } else {
      for (let index: string | null = "0"; index !== null;) {
        const reply: Response = await get(`/v1/kv/flag?index=${index}`);
        await reply.arrayBuffer();
        index = reply.headers.get("X-Consul-Index");
      }
    }
    throw new Error("The watch has ended.");
  }

  const alone = await anHour();
  const watched = (await Promise.race([anHour(), watch()]))!;
  return {
    "requests to objects": Math.round(24 * (watched.requests - alone.requests)),
    "requests to the Worker": 24 * (watched.workerRequests - alone.workerRequests),
  };
}
