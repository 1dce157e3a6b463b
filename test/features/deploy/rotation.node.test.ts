// What `run` sends when its token file changes. Consul's agent takes a new token only with a registration.
import assert from "node:assert/strict";
import { test } from "node:test";
import { stageOf, WITH_ACLS } from "./stage.ts";

const RULES = 'service "web" { policy = "write" }\nnode_prefix "" { policy = "read" }';

test("`run` registers again with each new token, before its next heartbeat or its deregistration", async (t) => {
  const stage = await stageOf(t, WITH_ACLS);
  const tokens = [await stage.token(RULES), await stage.token(RULES), await stage.token(RULES)];
  const writes: string[] = [];
  const run = stage.start("run -name=web -grace=0s -token-file=token app", (io) => {
    io.files.set("token", Buffer.from(tokens[0]!));
    io.before = (_, url) => writes.push(...(/(?<=service\/)(?:de)?register/.exec(url) ?? []));
  });
  await stage.until(() => run.err.includes("registered as healthy"));
  writes.length = 0;

  run.files.set("token", Buffer.from(tokens[1]!));
  for (let step = 0; step < 100; step++) {
    await stage.advance(100);
    assert.deepEqual(await stage.ids(), ["web"]);
  }
  assert.deepEqual(writes, ["register"]);

  run.files.set("token", Buffer.from(tokens[2]!));
  run.signal("SIGTERM");
  await stage.until(() => run.killed.length > 0);
  assert.deepEqual([writes, await stage.ids("")], [["register", "register", "deregister"], []]);
});
