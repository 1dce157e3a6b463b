// Bugs with which empty servers form two clusters.
import type { Bug } from "./bug.ts";

const RULE = "src/agent/serving/bootstrap-rule.ts";

export const FORMING_BUGS: readonly Bug[] = [
  {
    name: "promise-shrinks",
    what: "a server that loses sight of the other initial servers bootstraps a group with new ones, as version 0.4.0 did",
    forming: true,
    edits: [{ file: RULE, find: "[...absent, ...chosen", replace: "[...chosen" }],
  },
  {
    name: "promise-not-durable",
    what: "a server forgets its promise in a restart",
    forming: true,
    edits: [
      {
        file: "src/agent/serving/bootstrap-state.ts",
        find: "JSON.stringify(next)",
        replace: "JSON.stringify({ ...next, pledge: [] })",
      },
    ],
  },
  {
    name: "founded-without-agreement",
    what: "a server bootstraps as soon as it sees enough others",
    forming: true,
    edits: [
      { file: RULE, find: " && list(promisedIds) === same", replace: "" },
      // A server proposes no ID until it has promised, and an empty ID would stop the bootstrap.
      { file: RULE, find: "=> proposal).sort()", replace: "=> proposal).filter(Boolean).sort()" },
    ],
  },
];
