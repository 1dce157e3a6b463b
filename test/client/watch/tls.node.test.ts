// A watch may bypass `fetch`, so that it keeps no process alive. It must not show its token to more servers for that.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { chainTable } from "../../runtimes/node/tls/chain-table.ts";
import { WAIT_MS_MAX, temporaryDir } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES } from "../../support/process.ts";

const PROGRAM = `import { createClient, text } from "${new URL("../../../src/client/index.ts", import.meta.url).href}";
const address = process.argv[2];
await fetch(address).then((response) => response.text(), () => {});
const flag = createClient({ address }).kv.follow("flag", text, { background: true });
while (flag.lookup().stale && !flag.lookup().error) await new Promise((resolve) => setTimeout(resolve, 10));`;

test("over HTTPS, a watch trusts the same servers as fetch, and lets the process end", async (t) => {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  const table = chainTable(dir.path);
  const roots = join(dir.path, "roots.pem");
  const env = { PATH: process.env.PATH, HOME: dir.path, NODE_EXTRA_CA_CERTS: roots, DENO_CERT: roots };
  writeFileSync(join(dir.path, "program.mjs"), PROGRAM);
  // Deno's `node:tls` does not check who has signed a certificate of version 1.
  for (const name of ["an intermediate", "another root of the same name", "an intermediate of version 1"]) {
    const { sent, trusted } = table[name]!();
    writeFileSync(roots, trusted.map(({ pem }) => pem).join(""));
    const seen = new Set<string>();
    const own = { key: readFileSync(join(dir.path, sent[0]!.keyFile)), cert: sent.map(({ pem }) => pem).join("") };
    const server = createServer(own, ({ url }, response) => {
      seen.add(url === "/" ? "fetch" : "watch");
      response.writeHead(200, { "Content-Type": "text/event-stream" });
      if (url === "/") return void response.end();
      // The client would drop a silent stream, and so let the process end.
      const timer = setInterval(() => response.write('data: {"Event":"state","Part":0}\n\n'), 100);
      response.on("close", () => clearInterval(timer));
    }).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
    const address = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    for (const runtime of RUNTIMES) {
      seen.clear();
      const [command, ...args] = runtimeCommand(runtime);
      await promisify(execFile)(command!, [...args, "program.mjs", address], {
        cwd: dir.path,
        env,
        timeout: WAIT_MS_MAX,
      });
      assert.deepEqual([...seen], name === "an intermediate" ? ["fetch", "watch"] : [], `${runtime}: ${name}`);
    }
  }
});
