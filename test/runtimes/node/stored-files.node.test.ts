// Messages about the data directory name files that exist, and their advice works.
import assert from "node:assert/strict";
import { readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { type AgentProcess, startAgentProcess, toolCommand } from "../../support/process.ts";

const WRONG = btoa("w".repeat(32));
const RIGHT = btoa("r".repeat(32));

async function start(key: string, after?: AgentProcess): Promise<AgentProcess> {
  await after?.kill();
  const args = ["-server", "-bootstrap", "-data-dir=data", "-log-json", `-encrypt=${key}`];
  return startAgentProcess(toolCommand("node"), { role: "client", args, ...(after && { after }) });
}

async function logged(agent: AgentProcess, words: string) {
  const lines = (): string[] => agent.log().split("\n").slice(0, -1);
  return JSON.parse(await eventually(words, () => lines().find((line) => line.includes(words))));
}

test("after a start with a wrong gossip key, deleting the file that the log names puts the right one to use", async (t) => {
  let agent = await start(WRONG);
  t.after(() => agent.stop());
  agent = await start(RIGHT, agent);
  const { file, advice } = await logged(agent, "encrypt is not in the keyring");
  assert.match(advice, /delete this file and restart/);
  rmSync(file);
  agent = await start(RIGHT, agent);
  const [{ Keys }] = await (await fetch(`${agent.base}/v1/operator/keyring`)).json();
  assert.deepEqual(Object.keys(Keys), [RIGHT]);
  writeFileSync(file, "[");
  await assert.rejects(start(RIGHT, agent), ({ message }: Error) => message.includes(`the keyring ${file} `));
});

test("the log gives the path of a damaged registration", async (t) => {
  let agent = await start(RIGHT);
  t.after(() => agent.stop());
  await fetch(`${agent.base}/v1/agent/service/register`, { method: "PUT", body: '{"Name": "web"}' });
  const data = realpathSync(join(agent.dir, "data"));
  const name = readdirSync(data).find((each) => each.startsWith("services"))!;
  writeFileSync(join(data, name), "damaged");
  agent = await start(RIGHT, agent);
  assert.equal((await logged(agent, "Failed decoding")).file, join(data, name));
});
