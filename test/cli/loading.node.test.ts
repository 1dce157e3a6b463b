// A command loads only its own code. bench/command.ts measures the time that this saves.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { listen } from "../../runtimes/node/sockets/open-port.ts";
import { childEnvironment } from "../support/process.ts";
import { checkSize } from "../support/sizes.ts";

const root = new URL("../../", import.meta.url);
const PROGRAM = `
  import { registerHooks } from "node:module";
  const files = [];
  registerHooks({ load: (url, context, next) => (files.push(url), next(url, context)) });
  process.on("exit", () => process.stderr.write(JSON.stringify([files, process.moduleLoadList])));
  await (await import("./runtimes/main.ts")).main(process.argv.slice(1));`;

test("`kv get` fits its size limit, and does not load the agent, other commands, TLS or Node's fetch", async (t) => {
  const server = createServer((_, reply) => void reply.end('[{"Key":"key","Value":"dmFsdWU="}]'));
  after(() => server.close());
  const { port } = await listen(server, { address: "127.0.0.1", port: 0 });
  const words = ["--input-type=module", "-e", PROGRAM, "kv", "get", `-http-addr=127.0.0.1:${port}`, "key"];
  const options = { cwd: fileURLToPath(root), env: childEnvironment() };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, words, options);
  assert.equal(stdout, "value\n");
  const [urls, ofNode] = JSON.parse(stderr) as [string[], string[]];
  const files = urls.filter((url) => url.startsWith("file:")).map((url) => url.slice(root.href.length));
  // Scripts run `kv get` in loops, and each file costs time.
  checkSize(t, "kv get, files", files.length);
  const isForeign =
    /node_modules|\/(?:agent|server|state|http|tls|storage|checks)\/|features\/.*\/|commands\/(?!kv-get|version|unsupported)/;
  assert.deepEqual(
    files.filter((file) => isForeign.test(file)),
    [],
  );
  assert.ok(ofNode.includes("NativeModule http"));
  assert.deepEqual(
    ofNode.filter((name) => /undici|NativeModule (?:tls|https)$/.test(name)),
    [],
  );
});
