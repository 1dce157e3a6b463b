// Reports stray servers. A stray has become a cluster of its own, as after it lost its data and bootstrapped anew,
// while its old cluster still counts on it. Strays explain a low failure tolerance, and hide no other cause.
import { keepRemedy, strayRemedy } from "../types/stray-server.ts";
import { type Facts, Unknown } from "./facts.ts";
import type { Cause } from "./first-causes.ts";

const removalRemedy = (address: string, at: string): string =>
  `If it should stay a cluster of its own, run "proconsul operator raft remove-peer -address=${address}" at ${at}, whose cluster needs a leader for that`;

/** One cause for each. */
export const strayServers = ({ agent }: Facts): Cause[] =>
  (agent instanceof Unknown ? [] : (agent.Strays ?? [])).map(({ Name, Address, From, IsFenced }) => ({
    Check: "stray-server",
    Severity: "critical",
    Problem: `The server ${Name} (${Address}) belongs to another cluster than ${From}, and lacks that cluster's data.`,
    Remedy: `${strayRemedy(Name)}. ${IsFenced ? keepRemedy(Name) : removalRemedy(Address, From)}.`,
    Commands: [],
  }));
