// Estimates how much a command would add to the tables that are held in memory, without applying it. A server with
// little memory uses that to refuse the command before it enters the log (server/memory-guard.ts).
import type { HealthCheck, NodeService, Unindexed } from "../../types/records.ts";
import type { Command } from "../command.ts";
import { rowBytes } from "../storage/held-rows.ts";
import type { RowTable } from "../storage/row-table.ts";
import { TABLE_BY_NAME, type TableName } from "../schema.ts";
import type { Tables } from "../tables.ts";

/** A row that a command writes. It may lack its indexes. */
export type Written = readonly [table: TableName, row: object];

/** A row that grows by less is the same row with another status or address. */
const NOISE_BYTES = 128;
/** An output may always grow by this many characters, which is twice what an agent keeps by default. */
const OUTPUT_NOISE_CHARS = 8192;
const NOTHING: readonly Written[] = [];

/** The held rows that a command brings. The servers' own records are few and small, and are left out. */
export function writtenBy(command: Command): readonly Written[] {
  switch (command.type) {
    case "catalog.register": {
      const { node, service, checks } = command;
      return [
        ["nodes", node],
        ...(service === null ? [] : [["services", { ...service, Node: node.Node }] as const]),
        ...checks.map((check) => ["checks", { ...check, Node: node.Node }] as const),
      ];
    }
    case "txn":
      return command.operations.flatMap((operation): Written[] => {
        if (operation.kind === "kv" || (operation.verb !== "set" && operation.verb !== "cas")) return [];
        if (operation.kind === "node") return [["nodes", operation.node]];
        return [operation.kind === "service" ? ["services", operation.service] : ["checks", operation.check]];
      });
    case "session.create":
      return [["sessions", command.session]];
    case "config.set":
      return [["config", command.entry]];
    case "query.set":
      return [["queries", command.query]];
    case "coordinate.update":
      return command.updates.map((update) => ["coordinates", update]);
    case "invitation.create":
      return [["invitations", command.invitation]];
    case "acl.policy-set":
      return [["aclPolicies", command.policy]];
    case "acl.role-set":
      return [["aclRoles", command.role]];
    case "acl.auth-method-set":
      return [["aclAuthMethods", command.method]];
    case "acl.binding-rule-set":
      return [["aclBindingRules", command.rule]];
    case "acl.replicate": {
      const { changes } = command;
      return changes === null || changes.table === "aclTokens" ? [] : changes.rows.map((row) => [changes.table, row]);
    }
    case "replicate":
      return command.commands.flatMap(writtenBy);
    case "migration.copy":
      return command.rows.flatMap(([name, , row]): Written[] =>
        row === null || TABLE_BY_NAME.get(name)?.ownStorage !== undefined ? [] : [[name as TableName, row]],
      );
    default:
      return NOTHING;
  }
}

/**
 * The bytes by which these rows are larger than those that they replace. The output of a known check counts only if it
 * grows by much, and no check changes its status.
 */
export function growthOf(tables: Tables, written: readonly Written[]): number {
  const hasNewStatus = written.some(([name, row]) => name === "checks" && changesStatus(tables, row as HealthCheck));
  let bytes = 0;
  for (const [name, given] of written) {
    const table = TABLE_BY_NAME.get(name)!;
    let row = { ...given, CreateIndex: 0, ModifyIndex: 0 };
    if (name === "services") row = { ...row, ...idOfService(given as NodeService) };
    if (name === "checks") row = { ...row, ...completed(tables, written, given as HealthCheck, hasNewStatus) };
    const before = (tables.open(table) as Partial<RowTable<object>>).records?.get(table.key(row));
    const more = rowBytes(row) - rowBytes(before);
    if (more < 0 || more > NOISE_BYTES) bytes += more;
  }
  return bytes;
}

const idOfService = ({ ID, Service }: Unindexed<NodeService>): { ID: string } => ({ ID: ID || Service });

function changesStatus(tables: Tables, { Node, CheckID, Name, Status }: HealthCheck): boolean {
  const before = tables.checks.get(Node, CheckID || Name);
  return before !== undefined && before.Status !== (Status || "critical");
}

/** The fields of a check that the store fills in, and the output that counts. */
function completed(
  tables: Tables,
  written: readonly Written[],
  check: HealthCheck,
  hasNewStatus: boolean,
): Partial<HealthCheck> {
  const CheckID = check.CheckID || check.Name;
  const before = tables.checks.get(check.Node, CheckID) ?? check;
  const { Output } = hasNewStatus || check.Output.length - before.Output.length <= OUTPUT_NOISE_CHARS ? before : check;
  const service =
    written
      .flatMap(([name, row]) => (name === "services" ? [row as NodeService] : []))
      .find((each) => idOfService(each).ID === check.ServiceID) ?? tables.services.get(check.Node, check.ServiceID);
  return { CheckID, Output, ...(service && { ServiceName: service.Service, ServiceTags: service.Tags }) };
}
