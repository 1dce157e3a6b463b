// Each gRPC library does what the table of ../traffic/cases.ts says. `.ci/mesh-proofs` runs it.
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { cases } from "../traffic/cases.ts";
import { type Caller, judge, nameOf, stage, whole } from "../traffic/stage.ts";
import { LIBRARIES } from "./libraries.ts";
import { apiOf, startBackend } from "./scene.ts";

test(`gRPC for ${LIBRARIES.join(", ")} obeys the table`, { timeout: 900_000 }, async (t) => {
  const [grpc] = await freePorts(1);
  const agent = await startAgentProcess(toolCommand("node"), { args: [`-grpc-port=${grpc}`] });
  t.after(() => agent.stop());
  const api = apiOf(agent.base);
  const count = Math.max(...cases.map(({ instances }) => instances.length));
  const ports = await Promise.all(Array.from({ length: count }, (_, at) => startBackend(t, `${at}`)));
  const callers = await api.callers(t, LIBRARIES);
  for (const [at, given] of cases.entries()) {
    if (given.isHttpOnly) continue;
    await t.test(given.name, async () => {
      await stage(createClient({ address: agent.base }), `c${at}-`, given, (index) => ports[index]!);
      for (const caller of callers) {
        const call: Caller = async (request) => {
          const { path, headers } = whole(request);
          const [outcome] = await caller.call(`c${at}-api`, 1, headers, path);
          return { to: outcome!.startsWith("!14 ") ? "none" : nameOf(given.instances[Number(outcome)]!) };
        };
        for (const request of given.requests) {
          if (whole(request).method !== "POST" || whole(request).path.includes("?")) continue;
          // A library calls only the instances that it has connected to so far.
          if (typeof request.to === "object")
            for (const name of Object.keys(request.to))
              await eventually(`a call reaches ${name}`, async () => (await call(request)).to === name);
          await judge(call, request, caller.name);
        }
      }
    });
  }
  await api.assertNothingRejected();
});
