// No gRPC client rejects what is built from random entries and instances, and every resource that it asks for arrives.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { LIBRARIES } from "./libraries.ts";
import { PATTERNS, randomService } from "./random-entries.ts";
import { apiOf, reach, startBackend } from "./scene.ts";

const SERVICES = Number(process.env.RANDOM_SERVICES ?? 40);
/** A client gets all its clusters again for each new one, so it is replaced now and then. */
const OF_ONE_CLIENT = 50;

test(`gRPC for ${LIBRARIES.join(", ")} accepts ${SERVICES} random services`, { timeout: 1_800_000 }, async (t) => {
  const [grpc] = await freePorts(1);
  const agent = await startAgentProcess(toolCommand("node"), { args: [`-grpc-port=${grpc}`] });
  t.after(() => agent.stop());
  const api = apiOf(agent.base);
  const ports = await Promise.all(["a", "b", "c"].map((name) => startBackend(t, name)));
  // Few random routes get as far as their patterns, so one service has them all.
  const Routes = [...PATTERNS, "\\p{Toto}", "\\p{Greek}", "\\pL{900}", "(?U)a+", "[[:^alpha:]]"].flatMap((Regex) => [
    { Match: { HTTP: { PathRegex: Regex } } },
    { Match: { HTTP: { Header: [{ Name: "x-a", Regex }] } } },
  ]);
  await api.entry("service-defaults", "patterns", { Protocol: "grpc" });
  await api.entry("service-router", "patterns", { Routes });
  await api.register("patterns", "a", ports[0]!);
  let answered = 0;
  for (let first = 1; first <= SERVICES; first += OF_ONE_CLIENT) {
    const callers = await api.callers(t, LIBRARIES);
    await reach(callers, "a", "patterns", { "x-a": "1" });
    for (let seed = first; seed < first + OF_ONE_CLIENT && seed <= SERVICES; seed++) {
      const { entries, registrations } = randomService(new Random(seed), `s${seed}`, ports);
      for (const entry of entries) await api.send("PUT", "config", entry);
      for (const registration of registrations) await api.send("PUT", "catalog/register", registration);
      const check = async (caller: (typeof callers)[number]): Promise<void> => {
        for (const outcome of await caller.call(`s${seed}`, 4)) {
          // A target may have no instance, and a route may have a tiny timeout.
          assert.match(outcome, /^([abc]$|!14 |!4 )/, `${caller.name}, seed ${seed}`);
          if (outcome.length === 1) answered++;
        }
      };
      await Promise.all(callers.map(check));
    }
    await api.assertNothingRejected();
    await Promise.all(callers.map((caller) => caller.stop()));
  }
  assert.ok(answered > SERVICES * LIBRARIES.length * 0.4, `only ${answered} calls were answered`);
  assert.doesNotMatch(agent.log(), /\[ERROR]/);
});
