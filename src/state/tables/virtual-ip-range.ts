// The table that holds the range of virtual IPs in a single row.

import type { Indexed } from "../../types/records.ts";
import { parseCidr } from "../../util/ip-address.ts";
import { type Validator, integer, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** The range of virtual IPs. Services get none until this row exists. */
export interface VirtualIpRange extends Indexed {
  Cidr: string;
  /** The offset in the range of the address that was assigned last. */
  Last: number;
}

/** The range. It changes with every assignment. */
export const VIRTUAL_IP_RANGE_TOPIC = "virtual-ip-range";

/** The form of a network in CIDR notation. */
export const cidrForm: Validator<string> = (cidr) => text(cidr) ?? (parseCidr(cidr) === null ? "" : null);

/** The descriptor of the `virtualIpRange` table. */
export const virtualIpRange: TableDescriptor<VirtualIpRange, SingleRowTable<VirtualIpRange>> = {
  formatVersion: 2,
  position: 20,
  label: "FreeVirtualIP",
  form: record<VirtualIpRange>({ Cidr: cidrForm, Last: integer, ...INDEX_FIELDS }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [VIRTUAL_IP_RANGE_TOPIC],
};
