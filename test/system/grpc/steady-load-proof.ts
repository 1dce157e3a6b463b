// No gRPC call fails while a split changes, the client's agent restarts, or the leader dies. `.ci/mesh-proofs` runs it.
// On a busy machine, the quick changes can hit a fault in the library for Node: "Cluster resource … does not exist".
// See docs/grpc.md.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { GroupProcesses } from "../clusters/group.ts";
import { freePorts } from "../../support/ports.ts";
import { LIBRARIES } from "./libraries.ts";
import { apiOf, distinct, reach, startBackend } from "./scene.ts";

const ROUNDS = Number(process.env.SPLIT_ROUNDS ?? 2);
const NAMES = ["a", "b", "c"];

test(`no call of gRPC for ${LIBRARIES.join(", ")} fails during changes`, { timeout: 900_000 }, async (t) => {
  const group = await GroupProcesses.start(["node", "bun", "deno"], { raftMultiplier: 2 });
  t.after(() => group.stop());
  const [grpc] = await freePorts(1);
  const args = [`-grpc-port=${grpc}`, ...group.servers.map(({ serfAddress }) => `-retry-join=${serfAddress}`)];
  let agent = await startAgentProcess(toolCommand("node"), { role: "client", args });
  t.after(() => agent.stop());
  const api = apiOf(agent.base);
  const ports = await Promise.all(NAMES.map((name) => startBackend(t, name)));
  for (const [at, name] of NAMES.entries()) await api.register("greeter", name, ports[at]!, { Tags: [name] });
  const Subsets = Object.fromEntries(NAMES.map((name) => [name, { Filter: `${name} in Service.Tags` }]));
  await api.entry("service-defaults", "greeter", { Protocol: "grpc" });
  await api.entry("service-resolver", "greeter", { Subsets });
  const callers = await api.callers(t, LIBRARIES);
  await reach(callers, "a,b,c", "greeter");

  const outcomes = callers.map((): string[] => []);
  const failures = new Set<string>();
  let phase = "";
  let isOver = false;
  const load = Promise.all(
    callers.map(async (caller, at) => {
      // oxlint-disable-next-line no-unmodified-loop-condition -- the test's end changes it
      while (!isOver)
        for (const outcome of await caller.call("greeter", 8)) {
          outcomes[at]!.push(outcome);
          if (outcome.startsWith("!")) failures.add(`${caller.name}, ${phase}: ${outcome}`);
        }
    }),
  ).catch((error: Error) => failures.add(error.message));
  /** Waits until each client has made 48 more calls, and the last 48 reached exactly these servers. */
  const flows = async (expected: string): Promise<void> => {
    const before = outcomes.map(({ length }) => length);
    const holds = () =>
      outcomes.every((own, at) => own.length >= before[at]! + 48 && distinct(own.slice(-48)) === expected);
    await eventually(`${phase}: calls reach ${expected}`, () => failures.size > 0 || holds()).catch(
      async (error: Error) => {
        const reached = outcomes.map((own) => distinct(own.slice(-48))).join(" and ");
        const sent = await api.run("xds", "show", callers[0]!.name);
        throw new Error(
          `${error.message}, but ${reached}\n${agent.log().slice(-3000)}\n${sent.replace(/\s\s+/g, " ")}`,
        );
      },
    );
    assert.deepEqual([...failures], []);
  };
  const split = (names: string, through = api) => {
    const Splits = names.split(",").map((ServiceSubset, _, { length }) => ({ ServiceSubset, Weight: 100 / length }));
    const write = () => through.entry("service-splitter", "greeter", { Splits }).catch(() => false);
    return eventually("the split is written", write);
  };

  try {
    phase = "a change of split";
    // Each change drops clusters, adds new ones, or brings back one that was dropped.
    for (let round = 0; round < ROUNDS; round++)
      for (const names of ["a", "b", "b,c", "a,c", "c"]) {
        await split(names);
        await flows(names);
      }
    phase = "quick changes of split";
    for (let round = 0; round < ROUNDS * 5; round++) for (const names of ["b", "a,c", "a"]) await split(names);
    await flows("a");

    const restart = async (): Promise<void> => {
      agent = await startAgentProcess(toolCommand("node"), { role: "client", args, after: agent });
    };
    phase = "a restart, with a split that changes meanwhile";
    await agent.kill();
    await split("b,c", apiOf((await group.leader()).base));
    await flows("a");
    await restart();
    await flows("b,c");

    for (const names of ["a,b", "c", "a,c", "b"]) {
      phase = `a leader's death, and then the split ${names}`;
      const leader = await group.settled();
      await leader.signal("SIGKILL");
      await split(names);
      await flows(names);
      leader.start();
    }
    await api.assertNothingRejected();
  } finally {
    isOver = true;
    await load;
  }
  assert.deepEqual([...failures], []);
  t.diagnostic(callers.map(({ name }, at) => `${name}: ${outcomes[at]!.length} calls`).join(", "));
});
