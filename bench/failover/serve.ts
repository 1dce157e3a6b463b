// The process of one app: serve.ts RUNTIME PORT OPTIONS
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";
import { answer, type App, proconsulApp } from "./app.ts";

/** Without a deadline, etcd3 waits for a silent member for ever. With one, it repeats the call at another. */
const ETCD_DEADLINE_MS = 2000;
const TTL_SECONDS = 15;

function etcdApp({ etcd3, hosts }: { etcd3: string; hosts: string[] }): App {
  const { Etcd3 } = createRequire(import.meta.url)(join(etcd3, "node_modules/etcd3"));
  const defaultCallOptions = ({ isStream }: { isStream: boolean }): object =>
    isStream ? {} : { deadline: Date.now() + ETCD_DEADLINE_MS };
  const etcd = new Etcd3({ hosts, defaultCallOptions });
  return {
    get: (key) => etcd.get(key).exec(),
    // etcd has no increment, but a key's version counts its puts.
    increment: (key) => etcd.put(key).value("").exec(),
    // This is what its `lock` does, which does not report a loss.
    async hold(key) {
      const lease = etcd.lease(TTL_SECONDS);
      await lease.put(key).value("").exec();
      await new Promise((_, reject) => lease.on("lost", reject));
    },
  };
}

async function serveInWorkerd(port: number, options: string): Promise<void> {
  const { build } = await import("esbuild");
  const { startMiniflare } = await import("../../test/runtimes/cloudflare/local-worker.ts");
  const contents = `import { answer, proconsulApp } from "./app.ts";
    const app = proconsulApp(${options});
    export default { fetch: async ({ url }) => new Response(await answer(app, new URL(url).pathname)) };`;
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
  const modules = [{ type: "ESModule" as const, path: "index.js", contents: outputFiles[0]!.text }];
  await startMiniflare({ port, modules, compatibilityDate: "2026-04-01" }, undefined);
}

const [runtime, port, json] = process.argv.slice(2);
if (runtime === "workerd") await serveInWorkerd(Number(port), json!);
else {
  const options = JSON.parse(json!);
  const app = options.etcd3 ? etcdApp(options) : proconsulApp(options);
  createServer(async ({ url }, reply) => reply.end(await answer(app, url!))).listen(Number(port), "127.0.0.1");
}
