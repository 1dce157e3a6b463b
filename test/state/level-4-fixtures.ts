// One valid command of each kind that came with level 4, and what they need.
import type { Command } from "../../src/state/command.ts";
import { tokenNumbered } from "./invitation-fixtures.ts";

const token = { ...tokenNumbered(40), Description: 'DNS token of node "n1", from init' };

export const BEFORE_LEVEL_4_COMMANDS: readonly Command[] = [
  { type: "level.set", level: 4 },
  { type: "acl.token-set", token, isNew: true },
];

export const LEVEL_4_COMMANDS = {
  "setup.count-absence": { type: "setup.count-absence", id: token.AccessorID, days: 1, countedOn: "2030-01-01" },
  "setup.set-facts": { type: "setup.set-facts", id: "d1", saved: { savedMs: 1, fingerprint: "ab" } },
  "alert.retire": { type: "alert.retire", service: "Web", nowMs: 1 },
} as const;
