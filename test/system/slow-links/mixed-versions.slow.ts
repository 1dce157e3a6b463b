// Agents of 0.8.0 beside those of this version, on a moderate link. No request may fail, and no election may happen.
import { before, describe, test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { releasedTool } from "../upgrades/released.ts";
import { skipWithoutLinks } from "./links.ts";
import { leaderAndFollowers, serversAndClientAgent, SHORT_LOG, twoDatacenters } from "./mixed-versions.ts";
import { BUSY_MACHINE, inScene, type Setup, TOOL } from "./scene.ts";

const PLAIN: Setup = { runtime: "node", config: BUSY_MACHINE };
const SECURED: Setup = { ...PLAIN, isSecured: true };
const WITH_SHORT_LOG: Setup = { runtime: "node", config: { ...BUSY_MACHINE, ...SHORT_LOG } };

const CASES = [
  ["a new leader with old followers", WITH_SHORT_LOG, leaderAndFollowers, "new", "old"],
  ["an old leader with new followers", WITH_SHORT_LOG, leaderAndFollowers, "old", "new"],
  ["new servers with an old client agent", PLAIN, serversAndClientAgent, "new", "old"],
  ["old servers with a new client agent", PLAIN, serversAndClientAgent, "old", "new"],
  ["an old datacenter with a new one", PLAIN, twoDatacenters, "old", "new"],
  ["a new datacenter with an old one, secured", SECURED, twoDatacenters, "new", "old"],
] as const;

describe("large values, long lists and snapshots pass between 0.8.0 and this version", () => {
  const options = { skip: skipWithoutLinks(), timeout: HUNG_MS };
  before(() => void releasedTool());

  for (const [title, setup, play, first, second] of CASES)
    test(title, options, () => {
      const tools = { old: releasedTool(), new: TOOL };
      return inScene(setup, (scene) => play(scene, tools[first], tools[second]));
    });
});
