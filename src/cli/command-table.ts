// The table of all commands, used for dispatch and to generate help.
import { backupCommands } from "../features/backup/commands/index.ts";
import { connectCa } from "../features/ca/commands/connect-ca.ts";
import { tls } from "../features/ca/commands/tls.ts";
import { historyCommands } from "../features/history/commands/index.ts";
import { configEntries } from "../features/mesh/commands/config.ts";
import { intentions } from "../features/mesh/commands/intention.ts";
import { serviceExports } from "../features/mesh/commands/services-export.ts";
import { migrateCheck } from "../features/migration/commands/migrate-check.ts";
import { migrateCommands } from "../features/migration/commands/migrate.ts";
import { ui } from "../features/page/commands/ui.ts";
import type { Command } from "./command.ts";
import { aclCommands } from "./commands/acl/index.ts";
import { agent } from "./commands/agent.ts";
import { catalogDatacenters } from "./commands/catalog-datacenters.ts";
import { catalogNodes } from "./commands/catalog-nodes.ts";
import { catalogServices } from "./commands/catalog-services.ts";
import { completionCommands } from "./commands/completion.ts";
import { debug } from "./commands/debug/index.ts";
import { event } from "./commands/event.ts";
import { exec } from "./commands/exec.ts";
import { forceLeave } from "./commands/force-leave.ts";
import { info } from "./commands/info.ts";
import { join } from "./commands/join.ts";
import { keygen } from "./commands/keygen.ts";
import { keyring } from "./commands/keyring.ts";
import { kvDelete } from "./commands/kv-delete.ts";
import { kvExport } from "./commands/kv-export.ts";
import { kvGet } from "./commands/kv-get.ts";
import { kvImport } from "./commands/kv-import.ts";
import { kvPut } from "./commands/kv-put.ts";
import { leave } from "./commands/leave.ts";
import { lock } from "./commands/lock.ts";
import { maint } from "./commands/maint.ts";
import { members } from "./commands/members.ts";
import { monitor } from "./commands/monitor.ts";
import { newCommands } from "./commands/new/index.ts";
import { operatorAutopilot } from "./commands/operator-autopilot.ts";
import { operatorPrimary } from "./commands/operator-primary.ts";
import { operatorRaft } from "./commands/operator-raft.ts";
import { operatorUsage } from "./commands/operator-usage.ts";
import { reload } from "./commands/reload.ts";
import { rtt } from "./commands/rtt.ts";
import { services } from "./commands/services.ts";
import { snapshots } from "./commands/snapshot.ts";
import { unsupported } from "./commands/unsupported.ts";
import { validate } from "./commands/validate.ts";
import { version } from "./commands/version.ts";
import { watch } from "./commands/watch.ts";

const groups: readonly Command[] = [
  { name: "catalog", synopsis: "Reads the catalog of nodes and services" },
  { name: "config", synopsis: "Reads and writes configuration entries" },
  { name: "kv", synopsis: "Reads and writes the key-value store" },
  { name: "migrate", synopsis: "Moves a running datacenter from Consul, and back" },
  { name: "operator", synopsis: "Tools for cluster operators" },
  { name: "operator autopilot", synopsis: "Shows and changes the autopilot configuration" },
  { name: "operator primary", synopsis: "Shows and moves the primary datacenter" },
  { name: "operator raft", synopsis: "Shows and changes the servers of the Raft configuration" },
  { name: "services", synopsis: "Registers and deregisters services" },
  { name: "snapshot", synopsis: "Saves, restores and shows the state of a cluster" },
];

export const commandTable: readonly Command[] = [
  ...groups,
  ...aclCommands,
  agent,
  ...backupCommands,
  catalogDatacenters,
  catalogNodes,
  catalogServices,
  ...completionCommands(() => commandTable),
  ...configEntries,
  ...connectCa,
  debug,
  event,
  exec,
  forceLeave,
  ...historyCommands,
  info,
  ...intentions,
  join,
  keygen,
  keyring,
  kvDelete,
  kvExport,
  kvGet,
  kvImport,
  kvPut,
  leave,
  lock,
  maint,
  members,
  ...migrateCommands,
  migrateCheck,
  monitor,
  ...newCommands,
  ...operatorAutopilot,
  ...operatorPrimary,
  ...operatorRaft,
  ...operatorUsage,
  reload,
  rtt,
  ...services,
  ...serviceExports,
  ...snapshots,
  ...tls,
  ui,
  validate,
  version,
  watch,
  ...unsupported,
];
