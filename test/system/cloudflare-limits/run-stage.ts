// Runs a scenario on a stage, in a workerd of its own. This file runs in the test's process.
import assert from "node:assert/strict";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { FLAGS, startMiniflare, type WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import type { Scenarios } from "./stage-worker.ts";
import type { StageOptions } from "./stage.ts";
import { moduleOf, withWrapper, WRAPPER, WRAPPER_FLAG } from "./wrap-code.ts";

const ENTRY = `
  import { stageFor } from "./${WRAPPER}";
  import * as product from "./index.js";
  export const StageObject = stageFor(product);
  export default { fetch: (request, { STAGE }) => STAGE.get(STAGE.idFromName("dc1")).fetch(request) };`;

/** Returns the scenario's result. @param code a built Worker, of any version */
export async function runStage<N extends keyof Scenarios>(
  code: WorkerCode,
  options: StageOptions,
  name: N,
  input: Parameters<Scenarios[N]>[1],
): Promise<Awaited<ReturnType<Scenarios[N]>>> {
  const wrapper = await moduleOf(join(import.meta.dirname, "stage-worker.ts"));
  const modules = Object.entries({ "stage.js": ENTRY, ...withWrapper(code, wrapper) });
  const miniflare = await startMiniflare(
    {
      modules: modules.map(([path, contents]) => ({ type: "ESModule" as const, path, contents })),
      compatibilityDate: "2026-04-01",
      compatibilityFlags: [...FLAGS, WRAPPER_FLAG],
      durableObjects: { STAGE: { className: "StageObject", useSQLite: true } },
    },
    options.limits.heapMb,
  );
  try {
    const url = await miniflare.ready;
    // `fetch` would give up after five minutes.
    const [status, body] = await new Promise<[number | undefined, Promise<string>]>((resolve, reject) => {
      const asked = request(url, { method: "POST" }, (reply) => resolve([reply.statusCode, text(reply)]));
      asked.on("error", reject).end(JSON.stringify({ name, input, options }));
    });
    assert.equal(status, 200, await body);
    return JSON.parse(await body);
  } finally {
    await miniflare.dispose();
  }
}
