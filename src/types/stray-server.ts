// What the logs and `doctor` advise for a stray server: one that came back without its data, and has bootstrapped a
// cluster of its own. Once its old cluster claims it, it is fenced: it refuses requests until an operator decides.
import { JOIN_AS_NEW } from "./join-as-new.ts";

/** One sentence, without its full stop. */
export const strayRemedy = (name: string): string =>
  `If ${name} has lost its data and should rejoin the others, stop it, remove any -bootstrap, -bootstrap-expect=1 and -node-id, ` +
  `name the others in -retry-join, ${JOIN_AS_NEW}`;

/** The other way out of a fence. One sentence, without its full stop. */
export const keepRemedy = (name: string): string =>
  `If it is fenced, and should be a cluster of its own, run "proconsul operator raft keep" at ${name}`;

/** The log line of an agent that has found one. */
export const strayWarning = (name: string): string =>
  `the server ${name} now belongs to another cluster, so it is not used. ${strayRemedy(name)}`;

/** What the stray server itself says. */
export const claimedWarning = (name: string): string =>
  `another cluster counts on this server, which lacks that cluster's data. ${strayRemedy(name)}. ${keepRemedy(name)}`;

/** What a stray server says once an operator has kept it. */
export const KEPT_WARNING =
  'another cluster still lists this server, which was kept apart. Run "proconsul operator raft remove-peer" for its address there';
