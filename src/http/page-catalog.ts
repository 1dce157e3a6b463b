// The catalog as the web page watches it: one short row for each node, instance and check. A changed check then costs
// one small message, instead of its whole node.
import type { NodeInfo } from "../endpoint/ui.ts";

type Row = readonly [key: string, text: string];

/** Records are immutable, so on a server only changed ones are encoded again. */
const encoded = new WeakMap<object, Row>();

function rowOf<R extends { Node: string }>(kind: string, id: string, record: R, fields: readonly (keyof R)[]): Row {
  let row = encoded.get(record);
  if (row === undefined) {
    const text = JSON.stringify(Object.fromEntries(fields.map((field) => [field, record[field]])));
    encoded.set(record, (row = [`${kind}/${record.Node.replace(/[%/]/g, encodeURIComponent)}/${id}`, text]));
  }
  return row;
}

/** The rows of /v1/watch/internal/ui/nodes?flat. */
export function* flatCatalog(nodes: readonly NodeInfo[]): Generator<Row> {
  for (const { Node, Services, Checks } of nodes) {
    yield rowOf("node", "", Node, ["Node", "Address", "Meta"]);
    for (const each of Services)
      yield rowOf("service", each.ID, each, ["Node", "ID", "Service", "Address", "Port", "Tags", "Meta"]);
    for (const each of Checks)
      yield rowOf("check", each.CheckID, each, ["Node", "CheckID", "Name", "Status", "ServiceID", "Output", "Notes"]);
  }
}
