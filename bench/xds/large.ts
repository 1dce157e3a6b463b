// What the largest configurations cost an agent, and what streams without a token do. It needs Linux.
//
//   node bench/xds/large.ts [--only router] [--tool dist/cli.js]
import { type ClientHttp2Session, connect } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { TYPE_URLS } from "../../src/features/mesh/xds/resources/source.ts";
import { encodeRequest } from "../../test/features/mesh/xds/fake-client.ts";
import { LARGE_SCENES, type LargeScene, requestsOf } from "../../test/features/mesh/xds/large-scenes.ts";
import { ADS, frame } from "../../test/runtimes/node/grpc/client.ts";
import { freePorts } from "../../test/support/ports.ts";
import type { AgentProcess } from "../../test/support/process.ts";
import { send } from "../incoming/stall.ts";
import { cpuMs, here, memoryOf, put, start, TOKEN, turnOf, untilIdle } from "./agent.ts";

const { values: flags } = parseArgs({
  options: { only: { type: "string", default: "" }, tool: { type: "string", default: here("../../agent.ts") } },
});
const WAIT_MS_MAX = 60_000;
const TOKENLESS = 50;

/** Opens a stream that only reads. It resolves at the first answer, or at the end. */
type Open = (token: string, requests: ReturnType<typeof requestsOf>[number]) => Promise<unknown>;

async function withAgent(name: string, words: string[], use: (agent: AgentProcess, open: Open) => Promise<string>) {
  if (!name.includes(flags.only)) return;
  const [port] = (await freePorts(1)) as [number];
  const agent = await start("node", flags.tool, port, words);
  const sessions: ClientHttp2Session[] = [];
  const open: Open = (token, requests) => {
    sessions.push(connect(`http://127.0.0.1:${port}`).on("error", () => {}));
    const headers = { ":method": "POST", ":path": ADS, "content-type": "application/grpc", "x-consul-token": token };
    const stream = sessions.at(-1)!.request(headers);
    for (const { kind, ...rest } of requests)
      stream.write(frame(encodeRequest({ type_url: TYPE_URLS[kind], ...rest })));
    return new Promise((done) => stream.on("error", done).on("data", done).on("trailers", done).on("close", done));
  };
  try {
    // The first stream and the first certificate load code.
    await send(agent, "GET", "/v1/agent/connect/ca/leaf/first");
    await open(TOKEN, [{ kind: "listener", node: { id: "first" }, resource_names: ["first"] }]);
    const late = sleep(WAIT_MS_MAX, null, { ref: false }).then(
      () => `not done after ${(cpuMs(agent) / 1000).toFixed(0)} s of CPU time`,
    );
    console.log(name.padEnd(34) + (await Promise.race([use(agent, open), late])));
  } catch (error) {
    console.log(name.padEnd(34) + (/out of memory/.test(agent.log()) ? "out of memory" : String(error).slice(0, 200)));
  } finally {
    for (const session of sessions) session.destroy();
    await agent.kill();
    await agent.stop();
  }
}

async function serve(scene: LargeScene, agent: AgentProcess, open: Open): Promise<string> {
  for (const [path, body] of scene.writes()) await put(agent, path, body);
  const Policies = [{ Name: "global-management" }];
  const other = JSON.parse(await put(agent, "acl/token", { Policies })).SecretID;
  await untilIdle(agent);
  const usedMs = cpuMs(agent);
  const turnMs = await turnOf(agent, async () => {
    await Promise.all(requestsOf(scene).map((requests, at) => open(at === 0 ? TOKEN : other, requests)));
    await untilIdle(agent, 1000);
  });
  return `longest turn ${turnMs.toFixed(0)} ms, ${(cpuMs(agent) - usedMs).toFixed(0)} ms of CPU time`;
}

/** Each stream has 3,900 names of 1,000 characters, which fit one message. */
async function withoutToken(agent: AgentProcess, open: Open): Promise<string> {
  const before = await memoryOf(agent);
  const logged = agent.log().length;
  for (let at = 0; at < TOKENLESS; at++) {
    const resource_names = Array.from({ length: 3900 }, (_, n) => `${at}-${n}`.padEnd(1000, "x"));
    await Promise.race([open("", [{ kind: "listener", node: { id: "x" }, resource_names }]), sleep(100)]);
  }
  await untilIdle(agent, 500);
  const lines = agent.log().slice(logged).split("\n").length - 1;
  const after = await memoryOf(agent);
  return `${((after.live - before.live) / 1000).toFixed(0)} MB more, ${lines} lines in the log`;
}

for (const [name, scene] of Object.entries(LARGE_SCENES)) await withAgent(name, [], (...rest) => serve(scene, ...rest));
await withAgent(`${TOKENLESS} streams without a token`, ["--max-old-space-size=512"], withoutToken);
