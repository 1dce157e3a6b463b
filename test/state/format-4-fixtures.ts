// One valid command of each kind that came with format 4, and what they need.
import type { Command } from "../../src/state/command.ts";
import { tokenNumbered } from "./invitation-fixtures.ts";

const token = { ...tokenNumbered(40), Description: 'DNS token of node "n1", from init' };
const global = { ...tokenNumbered(41), Local: false };
const holder = { datacenter: "edge", address: "https://edge.example.com" };

export const BEFORE_FORMAT_4_COMMANDS: readonly Command[] = [
  { type: "level.set", level: 4 },
  { type: "acl.token-set", token, isNew: true },
  { type: "acl.token-set", token: global, isNew: true },
];

export const FORMAT_4_COMMANDS = {
  "setup.count-absence": { type: "setup.count-absence", id: token.AccessorID, days: 1, countedOn: "2030-01-01" },
  "setup.set-facts": { type: "setup.set-facts", id: "d1", saved: { savedMs: 1, fingerprint: "ab" } },
  "setup.note-replication-token": { type: "setup.note-replication-token", id: global.AccessorID, ...holder },
  "setup.invite-worker": { type: "setup.invite-worker", token: { ...tokenNumbered(42), Local: false }, ...holder },
  "alert.retire": { type: "alert.retire", service: "Web", nowMs: 1 },
} as const;
