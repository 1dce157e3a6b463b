// The catalog as the web UI watches it: one short row for each node, instance and check. A changed check then costs
// one small message, instead of its whole node.
import { hasNoResult } from "../../../causes/catalog.ts";
import { type WatchRow, rowOf } from "../../../http/watch/diff.ts";
import type { NodeInfo } from "../endpoints/catalog.ts";

const CHECK_FIELDS = ["Node", "CheckID", "Name", "Status", "ServiceID", "Output", "Notes"] as const;
/** With these, the web UI can tell a check that has not run yet from one that fails. */
const NEW_CHECK_FIELDS = [...CHECK_FIELDS, "Type", "CreateIndex", "ModifyIndex"] as const;

/** Records are immutable, so on a server only changed ones are encoded again. Their text is not kept. */
const known = new WeakMap<object, Omit<WatchRow, "json">>();

function flatRow<R extends { Node: string }>(
  kind: string,
  id: string,
  record: R,
  fields: readonly (keyof R)[],
): WatchRow {
  const json = (): string => JSON.stringify(Object.fromEntries(fields.map((field) => [field, record[field]])));
  const found = known.get(record);
  if (found !== undefined) return { key: found.key, digest: found.digest, chars: found.chars, json };
  const row = rowOf(`${kind}/${record.Node.replace(/[%/]/g, encodeURIComponent)}/${id}`, json());
  known.set(record, { key: row.key, digest: row.digest, chars: row.chars });
  return row;
}

/** The rows of /v1/watch/internal/ui/nodes?flat. */
export function* flatCatalog(nodes: readonly NodeInfo[]): Generator<WatchRow> {
  for (const { Node, Services, Checks } of nodes) {
    yield flatRow("node", "", Node, ["Node", "Address", "Meta"]);
    for (const each of Services)
      yield flatRow("service", each.ID, each, ["Node", "ID", "Service", "Address", "Port", "Tags", "Meta"]);
    for (const each of Checks)
      yield flatRow("check", each.CheckID, each, hasNoResult(each) ? NEW_CHECK_FIELDS : CHECK_FIELDS);
  }
}
