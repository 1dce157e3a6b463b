// Bugs in how an agent stores its local services, syncs them to the catalog, checks them and answers lookups.
import type { Bug, Edit } from "./bug.ts";

const edit = (file: string, find: string, replace: string): Edit => ({ file: `src/${file}`, find, replace });

/** Bugs of src/agent, src/check and src/dns. */
export const AGENT_BUGS: readonly Bug[] = [
  {
    name: "format-rises-without-asking",
    what: "the servers' format version rises although one holds it",
    upgrade: true,
    edits: [
      edit(
        "agent/serving/group-format.ts",
        'unheld < CLUSTER_ID_FORMAT ? "version" : "setting"',
        'unheld < CLUSTER_ID_FORMAT ? "version" : null',
      ),
      edit("agent/serving/group-format.ts", "HOLD_TAG in tags", "false"),
    ],
  },
  {
    name: "registration-not-durable",
    what: "a registration is acknowledged before it is written down",
    edits: [edit("agent/local/local-agent.ts", "    try {\n      await this.settled();\n", "    try {\n")],
  },
  {
    name: "deregistration-not-durable",
    what: "the end of a service is acknowledged before it is written down",
    edits: [edit("agent/actions/services.ts", '    await local.saved("the deregistration", { service: id });\n', "")],
  },
  {
    name: "deregistration-forgotten",
    what: "a service that was deregistered is there again after a restart",
    edits: [
      edit("agent/local/persistence.ts", '        if (change.persist) this.#forget("services/", change.id);\n', ""),
    ],
  },
  {
    name: "zombies-kept",
    what: "what the catalog has of a node and its agent does not know stays there",
    edits: [
      edit(
        "agent/local/anti-entropy.ts",
        "for (const id of found.extraServices) {",
        "for (const id of [] as string[]) {",
      ),
    ],
  },
  {
    name: "removal-not-repeated",
    what: "the removal of a service from the catalog is not tried again",
    edits: [
      edit(
        "agent/local/anti-entropy.ts",
        "for (const id of found.extraServices) {",
        "for (const id of [] as string[]) {",
      ),
      edit(
        "agent/local/anti-entropy.ts",
        "    let blocked = false;\n",
        '    let blocked = false;\n    if (isRemoval) local.removedServices.delete(key.kind === "service" ? key.id : "");\n',
      ),
    ],
  },
  {
    name: "compared-once",
    what: "an agent compares itself with the catalog when it starts, and never again",
    edits: [
      edit(
        "agent/local/sync-schedule.ts",
        "      this.#fullAt = now + this.#intervalMs + this.#stagger(this.#intervalMs);",
        "      this.#fullAt = now + 1e9;",
      ),
    ],
  },
  {
    name: "ttl-not-begun",
    what: "a check that must be renewed never runs out when it was not renewed once",
    edits: [edit("check/scheduler.ts", "entry.dueAt = resumedExpiry(now, kept, spec.ttlMs);", "entry.dueAt = null;")],
  },
  {
    name: "critical-answered",
    what: "DNS names instances that are critical",
    edits: [edit("dns/resolve.ts", 'check.Status === "critical");', "false);")],
  },
];
