// What keeps a real process alive, on each runtime, and watches at an agent of 0.8.0.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import {
  type AgentProcess,
  eventually,
  runtimeCommand,
  RUNTIMES,
  startAgent,
  temporaryDir,
} from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import { names } from "./world.ts";

const CLIENT = new URL("../../../src/client/routing/index.ts", import.meta.url);
const CLI_IO = new URL("../../../runtimes/node/cli/io.ts", import.meta.url);

describe("a process with watches", () => {
  let agent: AgentProcess;
  before(async () => (agent = await startAgent()));
  after(() => agent.terminate());

  /** A pinned watch never becomes idle, so a process that it holds would never end. */
  function run(t: TestContext, command: string[], program: string) {
    const dir = temporaryDir();
    const file = join(dir.path, "program.mjs");
    writeFileSync(
      file,
      `import { createClient, longPolls, text } from "${CLIENT.href}";
      const address = "${agent.base}", pinned = { background: true, timeoutMs: 100_000 };
      const consul = createClient({ address });
      (async () => { ${program} })();`,
    );
    const child = spawn(command[0]!, [...command.slice(1), file], { stdio: ["ignore", "pipe", "inherit"] });
    const closed = once(child, "close");
    t.after(() => (child.kill("SIGKILL"), closed.then(() => dir.remove())));
    let output = "";
    child.stdout.on("data", (chunk) => (output += String(chunk)));
    return {
      says: (line: string) => eventually(`it says ${line}`, () => output.includes(line)),
      async ends() {
        await eventually("it ends", () => child.exitCode !== null);
        assert.equal(child.exitCode, 0);
      },
    };
  }

  for (const runtime of RUNTIMES) {
    test(`ends on ${runtime} while they stream, poll or retry`, async (t) => {
      const program = run(
        t,
        runtimeCommand(runtime),
        `createClient({ address: "127.0.0.1:0" }).kv.follow("a", text, pinned);
        await consul.kv.get("a");
        const loaded = await (await import("${CLI_IO.href}")).loadClientOptions({ address });
        const options = [{ address }, loaded].flatMap((each) => [{ ...each, watchSource: longPolls }, each]);
        for (const client of options.map((each) => createClient(each))) {
          await client.discover("web", pinned).ready();
          await client.kv.followTree("a/", text, pinned).ready();
          await client.kv.get("a", { index: 1e9, wait: "100ms" });
        }
        await consul.kv.entry("a", text).watch().next();
        const { kv } = createClient(loaded);
        await kv.get("a");
        await kv.get("a", { index: 1e9, wait: "10m", signal: AbortSignal.timeout(200) }).catch(() => {});
        await consul.kv.get("a", { index: 1e9, wait: "300ms" });
        console.log("done");`,
      );
      await program.says("done");
      await program.ends();
    });

    test(`stays alive on ${runtime} while it waits for changes`, async (t) => {
      const program = run(
        t,
        runtimeCommand(runtime),
        `const loops = [consul.kv.follow("${runtime}", text, pinned).changes(), consul.kv.entry("${runtime}", text).watch()];
        for (const [at, loop] of loops.entries()) {
          await loop.next();
          setTimeout(() => console.log("waits " + at), 200).unref();
          for await (const { value } of loop) if (value === String(at)) break;
        }
        console.log("done");`,
      );
      for (const at of [0, 1]) {
        await program.says(`waits ${at}`);
        await agent.send("PUT", `/v1/kv/${runtime}`, `${at}`);
      }
      await program.says("done");
      await program.ends();
    });
  }

  for (const runtime of ["bun", "deno"] as const)
    test(`goes through the proxy that fetch uses on ${runtime}`, async (t) => {
      const proxy = createServer((_, response) => {
        response.setHeader("X-Consul-Index", "1").end(JSON.stringify([{ Key: "a", Value: btoa("proxied") }]));
      }).listen(0, "127.0.0.1");
      t.after(() => proxy.close());
      await once(proxy, "listening");
      const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
      const program = run(
        t,
        ["env", `http_proxy=${url}`, `HTTP_PROXY=${url}`, "no_proxy=", "NO_PROXY=", ...runtimeCommand(runtime)],
        `const remote = createClient({ address: "agent.test:8500" });
        console.log((await remote.kv.follow("a", text, pinned).ready()).value);
        await remote.close();`,
      );
      await program.says("proxied");
    });

  for (const runtime of RUNTIMES) {
    const collecting = { node: "--expose-gc", bun: "--expose-gc", deno: "--v8-flags=--expose-gc" }[runtime];

    test(`ends the watches of a dropped client on ${runtime}, but not that of a replica that is held`, async (t) => {
      const program = run(
        t,
        [...runtimeCommand(runtime), collecting],
        `const load = async (client) => new WeakRef((await client.discover("consul", { timeoutMs: 100_000 }).ready()).value[0]);
        let ended = 0;
        const counting = (url, init) => {
          if (url.includes("index=")) init.signal.addEventListener("abort", () => ended++);
          return fetch(url, init);
        };
        const instances = [];
        for (const more of [{}, { fetch: counting, watchSource: longPolls }]) instances.push(await load(createClient({ address, ...more })));
        const { lookup } = createClient({ address }).kv.follow("held-${runtime}", text);
        const collect = () => new Promise((resolve) => setTimeout(() => resolve(gc()), 500));
        while (instances.some((each) => each.deref()) || ended < 2) await collect();
        await consul.kv.put("held-${runtime}", "new");
        while (lookup().value !== "new") await collect();
        console.log("collected");`,
      );
      await program.says("collected");
    });

    test(`ends on ${runtime} once its watches are idle, even if their connections hold it`, async (t) => {
      const program = run(
        t,
        runtimeCommand(runtime),
        `let skippedMs = 0;
        const clock = { now: () => performance.now() + skippedMs };
        // The client cannot find this request's socket.
        globalThis.held = createClient({ address, clock, fetch: (url, init) => fetch(url + "&", init) }).kv.follow("a", text, { timeoutMs: 100_000 });
        await held.ready();
        skippedMs = 60_000;`,
      );
      await program.ends();
    });
  }
});

test(`a client follows 250 keys at an agent of 0.8.0, which allows 200 connections`, async (t) => {
  const agent = await startAgent({ tool: releasedTool() });
  t.after(() => agent.terminate());
  await using client = createClient({ address: agent.base });
  for (const count of [5, 10, 250]) {
    const replicas = names(count).map((key) => client.kv.follow(key, text));
    await eventually("all are read", () => replicas.every((each) => !each.lookup().stale));
    for (const key of names(count)) await client.kv.put(key, `${count}`);
    await eventually("all have changed", () => replicas.every((each) => each.lookup().value === `${count}`));
  }
});
