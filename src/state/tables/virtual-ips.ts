// The table of virtual IPs, with one row for each service in the mesh.

import type { Indexed } from "../../types/records.ts";
import { list, record, text } from "../../util/shape-check.ts";
import { exact, fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** The virtual IPs of one service. */
export interface VirtualIp extends Indexed {
  Service: string;
  Address: string;
  /** Further addresses, which an operator chose. */
  Manual: string[];
}

/** The virtual IPs of one service. */
export const virtualIpTopic = (service: string): string => `virtual-ip:${fold(service)}`;

/** Virtual IPs by service name. */
export class VirtualIpTable extends RowTable<VirtualIp> {
  readonly #byAddress = this.index(({ Address, Manual }) => [Address, ...Manual].map(exact));

  /** The service that has this address, whether assigned or manual. */
  holder(address: string): VirtualIp | undefined {
    return this.#byAddress.list(exact(address))[0];
  }
}

/** The descriptor of the `virtualIps` table. */
export const virtualIps: TableDescriptor<VirtualIp, VirtualIpTable> = {
  formatVersion: 2,
  position: 21,
  label: "ServiceVirtualIP",
  form: record<VirtualIp>({ Service: text, Address: text, Manual: list(text), ...INDEX_FIELDS }),
  key: ({ Service }) => fold(Service),
  create: () => new VirtualIpTable(),
  topics: ({ key }) => [`virtual-ip:${key}`],
  topicExists: { "virtual-ip": (table, key) => table.records.has(key) },
};
