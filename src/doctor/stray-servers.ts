// Servers that have become a cluster of their own. They explain a low failure tolerance, and hide no other cause.
import { keepRemedy, strayRemedy } from "../types/stray-server.ts";
import { type Facts, Unknown } from "./facts.ts";
import type { Cause } from "./first-causes.ts";

/** One cause for each. */
export const strayServers = ({ agent }: Facts): Cause[] =>
  (agent instanceof Unknown ? [] : (agent.Strays ?? [])).map(({ Name, Address, From }) => ({
    Check: "stray-server",
    Severity: "critical",
    Problem: `The server ${Name} (${Address}) belongs to another cluster than ${From}, and lacks that cluster's data.`,
    Remedy: `${strayRemedy(Name)}. ${keepRemedy(Name)}.`,
    Commands: [],
  }));
