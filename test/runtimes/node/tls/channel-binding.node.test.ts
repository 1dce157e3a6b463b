// The channel bindings of streams between different runtimes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { runtimeCommand, RUNTIMES } from "../../../support/process.ts";
import { fixture } from "./support.ts";

const { server } = await fixture();
const CHILD = [join(import.meta.dirname, "channel-binding-child.ts"), JSON.stringify(server.files)];

test("on any two runtimes, both ends of a stream have one binding, which no other stream has", async (t) => {
  const starting = RUNTIMES.map(async (runtime) => {
    const [program, ...args] = runtimeCommand(runtime);
    const child = spawn(program!, [...args, ...CHILD], { stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => child.kill());
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const read = async () => String((await lines.next()).value);
    return { runtime, child, read, port: await read() };
  });
  const ends = await Promise.all(starting);
  const bindings = new Set<string>();
  for (const from of ends)
    for (const to of ends) {
      from.child.stdin.write(`${to.port}\n`);
      const [atCaller, atListener] = (await from.read()).split(" ");
      assert.match(atCaller!, /^[0-9a-f]{64}$/);
      assert.equal(atListener, atCaller, `from ${from.runtime} to ${to.runtime}`);
      bindings.add(atCaller!);
    }
  assert.equal(bindings.size, ends.length ** 2);
});
