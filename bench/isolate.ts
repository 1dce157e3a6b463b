// Measures the Worker's cold start against an empty Worker: workerd's CPU time for a new isolate and a first request
// that calls no Durable Object.
//
//   node bench/isolate.ts [--rounds 50]
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Miniflare } from "miniflare";
import { bundle, type WorkerCode, workerd } from "../test/runtimes/cloudflare/local-worker.ts";
import { processorMs } from "./agent/load.ts";

const { values: flags } = parseArgs({ options: { rounds: { type: "string", default: "50" } } });
const rounds = Number(flags.rounds);

const EMPTY: WorkerCode = { "index.js": `export default { fetch: () => new Response("ok\\n") };` };
/** Loads a new isolate for each name. */
const LOADER = `import workers from "workers.json";
export default {
  fetch(request, { LOADER }) {
    const name = new URL(request.url).searchParams.get("name");
    const worker = LOADER.get(name, () => ({
      mainModule: "index.js",
      modules: workers[name.split(" ")[0]],
      compatibilityDate: "2026-04-01",
      compatibilityFlags: ["enable_request_signal", "new_module_registry"],
    }));
    return worker.getEntrypoint().fetch(new Request("http://worker/livez"));
  },
};`;

const workers = { nothing: EMPTY, proconsul: await bundle() };
process.env.MINIFLARE_WORKERD_PATH ??= workerd();
const miniflare = new Miniflare({
  modules: [
    { type: "ESModule", path: "loader.js", contents: LOADER },
    { type: "ESModule", path: "workers.json", contents: `export default ${JSON.stringify(workers)}` },
  ],
  compatibilityDate: "2026-04-01",
  cf: false,
  workerLoaders: { LOADER: {} },
});
try {
  const { origin } = await miniflare.ready;
  const pid = Number(
    readFileSync(`/proc/${process.pid}/task/${process.pid}/children`, "utf8").trim().split(" ").at(-1),
  );
  const answer = async (name: string): Promise<void> => {
    const text = await (await fetch(`${origin}/?name=${encodeURIComponent(name)}`)).text();
    if (text !== "ok\n") throw new Error(text);
  };
  for (const name of Object.keys(workers)) {
    await answer(`${name} first`);
    const beforeMs = processorMs(pid);
    for (let round = 0; round < rounds; round++) await answer(`${name} ${round}`);
    console.log(`${name}: ${((processorMs(pid) - beforeMs) / rounds).toFixed(1)} ms of processor time`);
  }
} finally {
  await miniflare.dispose();
}
