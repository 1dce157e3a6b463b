// The two gravest rows of slow links, in a form that holds on a busy machine. rows.slow.ts has all of them.
// Runner: 0.5 cores, every change
import { test } from "node:test";
import { eventuallyWorks, HUNG_MS } from "../../support/eventually.ts";
import { burst, followerWithoutLeader } from "./datacenter-rows.ts";
import { skipWithoutLinks } from "./links.ts";
import { put } from "./requests.ts";
import { BUSY_MACHINE, inScene, type Setup } from "./scene.ts";

/** Release 0.5.0 fails with this too, because it still gives entries two seconds. */
const PATIENT: Setup = { runtime: "node", config: BUSY_MACHINE };
const options = { skip: skipWithoutLinks(), timeout: HUNG_MS };

test("a burst of large writes crosses thin links once, and writes go on", options, () =>
  inScene(PATIENT, async (scene) => {
    const servers = await scene.threeServers();
    // Under load a write may time out. It is in the log all the same, and must arrive.
    await burst(scene, servers, (...args) => put(...args).catch(() => true));
    await eventuallyWorks("a small write succeeds", () => put(servers.leader, "small", "x"));
  }),
);

test(followerWithoutLeader.title, options, () => inScene(PATIENT, followerWithoutLeader.play));
