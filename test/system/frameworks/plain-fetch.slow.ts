// Runs the manual's lines for plain `fetch` on each runtime.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runtimeCommand, RUNTIMES, startAgent, temporaryDir } from "../../support/process.ts";
import { succeed } from "../package/built-package.ts";
import { filesUnder, writeFiles } from "./manual.ts";

test("the manual's plain fetch tells a value, a missing key and a wrong address apart", async (t) => {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const agent = await startAgent();
  t.after(() => agent.terminate());
  writeFiles(path, filesUnder("Plain fetch"));
  for (const runtime of RUNTIMES) {
    const read = (address: string) =>
      succeed([...runtimeCommand(runtime), "banner.ts"], path, { CONSUL_HTTP_ADDR: address });
    await agent.send("PUT", "/v1/kv/flags/banner", "Hello");
    assert.equal(await read(agent.base), "Hello\n");
    await assert.rejects(read(`${agent.base}/wrong`), /404: /);
    await agent.send("DELETE", "/v1/kv/flags/banner");
    assert.equal(await read(new URL(agent.base).host), "no banner\n");
  }
});
