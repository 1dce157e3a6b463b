// What happens before RE2 is loaded. Test files share a process, so this needs one of its own.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

const PROGRAM = `
  import assert from "node:assert/strict";
  import { encodeEvent, Events } from "./src/agent/recent-user-events.ts";
  import { nodeFields } from "./src/filter/record-fields.ts";
  import { compileFilter } from "./src/filter/filter.ts";
  import { loadPatterns, patternTest } from "./src/filter/regex.ts";
  assert.throws(() => patternTest("n"), /RE2 is not loaded/);
  assert.throws(() => compileFilter("Node not matches n", nodeFields), /RE2 is not loaded/);
  const events = new Events();
  events.start("n1", new Map());
  for (const [Name, NodeFilter] of [["mine", "n."], ["other", "x"], ["all", ""]]) {
    const event = { ID: crypto.randomUUID(), Name, Payload: null, NodeFilter, ServiceFilter: "", TagFilter: "" };
    events.receive(encodeEvent({ ...event, Version: 1 }), 1);
  }
  assert.deepEqual(events.list(""), []);
  await loadPatterns();
  console.log(events.list("").map(({ Name }) => Name).join());`;

test("pattern matching throws and user events are queued until the regex engine has loaded", async () => {
  const cwd = new URL("../../", import.meta.url);
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", PROGRAM], { cwd });
  assert.equal(stdout, "mine,all\n");
});

for (const args of ['"Node matches a"', '{ filter: "Node matches a" }'])
  test(`a server loads RE2 before it runs a forwarded query whose argument is ${args}`, async () => {
    const program = `
      import { patternTest } from "./src/filter/regex.ts";
      import { ServerRequests } from "./src/server/request-dispatch.ts";
      const server = { aclDuties: { settingUp: null }, reads: { after: (hold) => hold } };
      const meter = new Proxy({}, { get: () => () => ({}) });
      await new ServerRequests(server, { meter }).query({ endpoint: {}, args: ${args} });
      console.log(patternTest("a")("a"));`;
    const cwd = new URL("../../", import.meta.url);
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { cwd });
    assert.equal(stdout, "true\n");
  });
