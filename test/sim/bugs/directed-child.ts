// Runs a script of directed.ts with a bug planted, seed after seed, and prints what was found as a line of JSON.
import type { Directed } from "./script.ts";
import { plant } from "./plant.ts";
import { bugNamed } from "./table.ts";

const [bugName = "", from = "1", seeds = "200"] = process.argv.slice(2);
const bug = bugNamed(bugName);
if (bug !== undefined) plant(bug);
const { heartbeatRace, twoWriteVote } = await import("./directed.ts");
const { callComesAgain, copyBegins, hearsay, replicatedRestore } = await import("./federation-scripts.ts");
const { clockAhead, historyFillsDisk, hotKey } = await import("./journal-scripts.ts");
const { askedWhileStarting, heldQuery, tokenInSnapshot } = await import("./start-scripts.ts");
const { cutAfterReply } = await import("./agent-scripts.ts");
const { leaderThaws } = await import("./read-scripts.ts");
const { runScript } = await import("./script.ts");
const scripts: Record<string, Directed> = {
  "stale-leader-answers": leaderThaws,
  "heartbeat-race": heartbeatRace,
  "two-write-vote": twoWriteVote,
  "given-up-by-hearsay": hearsay,
  "copy-keeps-deleted-keys": copyBegins,
  "restore-undone-silently": replicatedRestore,
  "write-id-changes": callComesAgain,
  "journal-believes-clock": clockAhead,
  "hot-key-pushes-out": hotKey,
  "thinned-past-answered": hotKey,
  "journal-keeps-its-space": historyFillsDisk,
  "contact-taken-for-catch-up": askedWhileStarting,
  "hold-adds-to-wait": heldQuery,
  "deleted-token-returns": tokenInSnapshot,
  "registration-not-durable": cutAfterReply,
  "deregistration-not-durable": cutAfterReply,
};
const script = scripts[bugName];
if (script === undefined) throw new Error(`no script is for ${bugName}`);
let complete = 0;
let found: { checker: string; message: string; seed: number } | null = null;
for (let seed = Number(from); seed < Number(from) + Number(seeds) && found === null; seed += 1) {
  const { isComplete, violation } = await runScript(script, seed, false);
  if (isComplete) complete += 1;
  if (violation !== null) found = { checker: violation.checker, message: violation.message, seed };
}
console.log(JSON.stringify({ complete, found }));
