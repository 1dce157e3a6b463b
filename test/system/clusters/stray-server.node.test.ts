// As in many tutorials, the first of three servers has -bootstrap-expect=1, and all agents join it. If it returns with
// an empty disk, it bootstraps another cluster at the same address.
// Runner: 1 core
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import type { ServerProcess } from "./group.ts";
import { joining, MixedAgents, read, write } from "./mixed-agents.ts";
import { runTool } from "./tool.ts";

/** No random ID or path can contain this name. */
const STRAY = "first-server";
const VOTERS = [STRAY, "s2", "s3"];
/** It sorts before the random IDs of the others. */
const FIXED_ID = "-node-id=00000000-0000-4000-8000-000000000001";
/** On a busy machine, a restart takes longer than the usual suspicion. */
const LONG_SUSPICION = ["-hcl", "gossip_lan { suspicion_mult = 60 }"];
const WRITES = 20;

interface Variant {
  /** How the client agent is stopped for a restart. Without it, it keeps running. */
  signal?: "SIGTERM" | "SIGKILL";
  hasFixedId?: boolean;
  /** The server returns while it is suspected, so gossip sees an update and no join. */
  isSuspected?: boolean;
}

describe("a client agent stays with its data when the first server returns empty", { concurrency: 2 }, () => {
  const options = { timeout: HUNG_MS };
  test("if it keeps running, and the remedy brings that server back", options, async (t) => {
    const scene = await returnEmpty(t, {});
    await assertStays(scene);
    await assertDoctorTells(scene);
    await assertRemedyWorks(scene);
  });

  for (const [title, variant] of [
    ["if it keeps running, and that server was not yet declared failed", { isSuspected: true }],
    ["if it restarts after SIGTERM", { signal: "SIGTERM" }],
    ["if it restarts after SIGKILL", { signal: "SIGKILL" }],
  ] as const)
    test(title, options, async (t) => {
      const scene = await returnEmpty(t, variant);
      await assertStays(scene);
      await assertDoctorTells(scene);
    });

  test("if it restarts, and that server has a fixed node ID", options, async (t) => {
    const scene = await returnEmpty(t, { signal: "SIGTERM", hasFixedId: true });
    await assertStays(scene);
    assert.ok(namesRemedy(scene.stray.log), scene.stray.log);
  });
});

interface Scene {
  agents: MixedAgents;
  stray: ServerProcess;
  survivors: ServerProcess[];
  client: ServerProcess;
}

async function returnEmpty(t: TestContext, { signal, hasFixedId, isSuspected }: Variant): Promise<Scene> {
  const agents = new MixedAgents(t);
  const words = ["-server", "-bootstrap-expect=1", ...(hasFixedId ? [FIXED_ID] : [])];
  const first = await agents.start(STRAY, ...words);
  const others = [joining(first), ...(isSuspected ? LONG_SUSPICION : [])];
  // The client agent writes before there are other servers, so that it uses the first.
  let client = await agents.start("c1", ...others);
  await agents.untilWritten(client, "before");
  const survivors = await Promise.all(["s2", "s3"].map((name) => agents.start(name, "-server", ...others)));
  for (const server of survivors) await agents.untilVoters(server, ...VOTERS);
  await agents.until("the client agent knows all servers", async () => {
    return (await read<unknown[]>(client, "/v1/agent/members"))?.length === 4;
  });

  await first.signal("SIGKILL");
  agents.emptyDisk(STRAY);
  // An election gives the others the time to suspect it.
  if (isSuspected) await agents.untilWritten(survivors[0], "meanwhile");
  const stray = await agents.start(STRAY, ...words);
  if (signal !== undefined) {
    await client.signal(signal);
    client = await agents.start("c1", ...others);
  }
  return { agents, stray, survivors, client };
}

const namesRemedy = (text: string): boolean => text.includes(STRAY) && text.includes("join-as-new");
const hasWarned = ({ log }: ServerProcess): boolean =>
  log.split("\n").some((line) => line.includes("belongs to another cluster") && namesRemedy(line));

/** Uses the client agent until the stray server has been noticed. A request may fail, but no answer may be wrong. */
async function assertStays({ agents, survivors, client }: Scene): Promise<void> {
  const acknowledged: string[] = [];
  const useUntil = (what: string, holds: () => boolean): Promise<void> =>
    agents.until(what, async () => {
      for (const path of ["/v1/kv/before", "/v1/kv/before?stale"]) {
        const reply = await client.send("GET", path).catch(() => null);
        assert.notEqual(reply?.status, 404, `the client agent answers 404 for ${path}, which exists`);
      }
      const key = `after/${acknowledged.length}`;
      if (await write(client, key)) acknowledged.push(key);
      return holds();
    });
  await useUntil("the client agent logs the stray server and the remedy", () => hasWarned(client));
  await useUntil("a surviving server logs the stray server and the remedy", () => survivors.some(hasWarned));
  const wanted = acknowledged.length + WRITES;
  await useUntil("writes go on", () => acknowledged.length >= wanted);
  await agents.until("the surviving servers have every acknowledged write", async () => {
    const keys = new Set(await read<string[]>(survivors[0], "/v1/kv/after/?keys"));
    return acknowledged.every((key) => keys.has(key));
  });
}

async function assertDoctorTells({ agents, survivors, client }: Scene): Promise<void> {
  for (const agent of [client, survivors.find(hasWarned)!])
    await agents.until(`doctor at ${agent.name} names the stray server and the remedy`, async () => {
      // The command fails when it finds a problem.
      return namesRemedy(await runTool(agent, "doctor").catch((error: { stdout: string }) => error.stdout));
    });
}

async function assertRemedyWorks({ agents, stray, survivors, client }: Scene): Promise<void> {
  await stray.signal("SIGTERM");
  writeFileSync(join(agents.dataDir(STRAY), "join-as-new"), "");
  const returned = await agents.start(STRAY, "-server", ...survivors.map(joining));
  await agents.untilRead(returned, "before");
  // Its old ID may still be listed under the same name, but is not healthy.
  await agents.until("the cluster can lose a server again", async () => {
    const health = await read<{ FailureTolerance: number }>(returned, "/v1/operator/autopilot/health");
    return health?.FailureTolerance === 1;
  });
  await agents.untilVoters(returned, ...VOTERS);
  await agents.untilWritten(client, "repaired");
  await agents.untilRead(returned, "repaired");
}
