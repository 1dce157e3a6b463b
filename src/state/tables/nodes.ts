// The table of nodes, indexed by name, ID and address.

import type { Node, Unindexed } from "../../types/records.ts";
import { NODE_FIELDS } from "../../util/catalog-fields.ts";
import type { Validator } from "../../util/shape-check.ts";
import { formOf } from "../form-from-fields.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { fold, prefixEnd } from "../row-key.ts";
import { createOrderedMap, type OrderedMap } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";
import { type AffectsServices, nodeTopic, partOf } from "../topic.ts";

/** All node records. */
export const NODES_TOPIC = "nodes";

/** One node's record, without its services. */
export const nodeRecordTopic = (node: string): string => partOf(NODES_TOPIC, "name:" + fold(node));

/** The nodes that have an address. */
export const nodeAddressTopic = (address: string): string => partOf(NODES_TOPIC, "address:" + fold(address));

/** A change of an ID touches its prefixes of these lengths. */
const PREFIX_LENGTHS = [2, 4, 8, 36];

/** The IDs that have this prefix, or a slightly shorter one. */
export function nodeIdTopic(prefix: string): string {
  const length = PREFIX_LENGTHS.findLast((each) => each <= prefix.length);
  return partOf(NODES_TOPIC, "id:" + fold(prefix.slice(0, length)));
}

/** The form of a node in a command. */
export const nodeForm: Validator<Unindexed<Node>> = formOf(NODE_FIELDS);

/** Matches a prefix of a node ID. Consul requires at least two characters. */
const ID_PREFIX = /^[0-9a-f-]{2,36}$/i;

/** Nodes; the key is the folded name. */
export class NodeTable extends RowTable<Node> {
  readonly #byId: OrderedMap<Node> = createOrderedMap<Node>();
  readonly #byAddress: GroupIndex<Node> = new GroupIndex();

  override write(key: string, before: Node | null, after: Node | null): void {
    if (before !== null) {
      if (before.ID !== "") this.#byId.delete(fold(before.ID));
      this.#byAddress.delete(fold(before.Address), key);
    }
    if (after === null) {
      this.records.delete(key);
      return;
    }
    this.records.set(key, after);
    if (after.ID !== "") this.#byId.set(fold(after.ID), after);
    this.#byAddress.set(fold(after.Address), key, after);
  }

  get(name: string): Node | undefined {
    return this.records.get(fold(name));
  }

  byId(id: string): Node | undefined {
    return this.#byId.get(fold(id));
  }

  /** The node whose ID has this prefix. Undefined unless exactly one node matches. */
  byIdPrefix(prefix: string): Node | undefined {
    if (!mayBeIdPrefix(prefix)) return undefined;
    const folded = fold(prefix);
    let found: Node | undefined;
    let count = 0;
    this.#byId.visit(folded, prefixEnd(folded), (node) => {
      found = node;
      count++;
      return count < 2;
    });
    return count === 1 ? found : undefined;
  }

  /** The nodes that have the address, by name. */
  withAddress(address: string): readonly Node[] {
    return this.#byAddress.list(fold(address));
  }
}

/** True if the text could be an ID prefix. */
export function mayBeIdPrefix(text: string): boolean {
  return ID_PREFIX.test(text);
}

/** The descriptor of the `nodes` table. */
export const nodes: TableDescriptor<Node, NodeTable, AffectsServices> = {
  formatVersion: 1,
  position: 1,
  label: "Node",
  form: withIndexes(nodeForm),
  key: (node) => fold(node.Node),
  create: () => new NodeTable(),
  topics(change) {
    const topics = [NODES_TOPIC, ...change.concerns];
    for (const node of [change.before, change.after]) {
      if (node === null) continue;
      topics.push(nodeTopic(node.Node), nodeRecordTopic(node.Node), nodeAddressTopic(node.Address));
      if (node.ID !== "" && change.before?.ID !== change.after?.ID)
        for (const length of PREFIX_LENGTHS) topics.push(nodeIdTopic(node.ID.slice(0, length)));
    }
    return topics;
  },
  topicExists: { node: (table, name) => table.records.has(name) },
};
