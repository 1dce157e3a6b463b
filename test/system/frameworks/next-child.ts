// The manual's app for Next.js, with pages that try its caches. next.slow.ts starts this program.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { build, changeBanner, finish, FLAGS, page, project, serve, tryApp } from "./app.ts";
import { filesUnder, writeFiles } from "./manual.ts";

const manual = filesUnder("Next.js");
const IMPORTS = `import { text } from "proconsul/client";\nimport { consul, edit } from "../../lib/consul";\n`;
const builtPage = (line: string): string =>
  manual["app/page.tsx"].replace(/await connection.*/, line).replace("../lib", "../../lib");

const app = {
  client: "lib/consul.ts",
  develop: "node_modules/.bin/next dev --hostname 127.0.0.1",
  build: "node_modules/.bin/next build",
  start: "node_modules/.bin/next start --hostname 127.0.0.1",
  files: {
    ...manual,
    "next.config.mjs": "export default {};",
    "app/layout.tsx": `export default ({ children }: { children: React.ReactNode }) => <html><body>{children}</body></html>;`,
    "app/built/page.tsx": builtPage(""),
    "app/flags/route.ts": `${IMPORTS}import { connection } from "next/server";
export async function GET() {
  await connection();
  return new Response(${FLAGS});
}`,
    // It reads one key before and after a write, in one static render.
    "app/entry/page.tsx": `${IMPORTS}export default async function Page() {
  const copy = consul.kv.entry("copy", text);
  await copy.get({ silenceMs: Infinity });
  await copy.set((await consul.kv.entry("flags/banner", text).get()).value!);
  return <p>{(await copy.get({ silenceMs: Infinity })).value}</p>;
}`,
    // The agent stands in for a service.
    "app/service/page.tsx": `${IMPORTS}export default async function Page() {
  const [Address, port] = process.env.CONSUL_HTTP_ADDR!.split(":");
  await consul.catalog.register({ Node: "other", Address, Service: { Service: "keys", Port: Number(port) } });
  const response = await consul.discover("keys").fetch("/v1/kv/flags/banner?raw", { cache: "no-store" });
  return <p>{await response.text()}</p>;
}`,
  },
};

await tryApp(app, async (banner) => {
  assert.match(await page("/entry"), new RegExp(banner));
  const later = await changeBanner();
  assert.match(await page("/service"), new RegExp(later));
});

for (const name of ["entry", "service"]) rmSync(join(project, "app", name), { recursive: true });
writeFiles(project, {
  "next.config.mjs": "export default { cacheComponents: true, partialPrefetching: true };",
  "app/loading.tsx": "export default () => null;",
  "app/built/page.tsx": builtPage('"use cache";'),
  "app/counted/page.tsx": manual["app/instances/page.tsx"].replace("await connection();", '"use cache";'),
});
// The types from development still name the removed pages.
rmSync(join(project, ".next/dev"), { recursive: true });
const banner = await build(app);
await serve(app.start, async () => {
  assert.match(await page("/built"), new RegExp(banner));
  for (const path of ["/instances", "/counted"]) assert.match(await page(path), /instances: 1/);
});
finish();
