// The table of the HTTP checks that the servers run for URLs. A row has what the catalog hides, such as headers.
// It lives as long as its check in the catalog. See features/urls/DESIGN.md.

import type { UserMap } from "../../types/records.ts";
import { flag, type Validator, list, map, number, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** What is requested, and how often. It has the fields of an HTTP check in check/spec.ts, as format 6 stores them. */
export interface UrlSpec {
  kind: "http";
  url: string;
  method: string;
  headers: UserMap<string[]>;
  body: string;
  disableRedirects: boolean;
  tlsServerName: string;
  tlsSkipVerify: boolean;
  intervalMs: number;
  timeoutMs: number;
  successBeforePassing: number;
  failuresBeforeWarning: number;
  failuresBeforeCritical: number;
  deregisterCriticalServiceAfterMs: number;
  outputBytesMax: number;
}

/** One check of an instance on `URL_NODE`. */
export interface UrlCheck {
  CheckID: string;
  ServiceID: string;
  /** The ID of the cluster that may call the URL. A rebuild leaves it "" for its first leader. */
  Cluster: string;
  /** The client agent at which it was registered. It is "" for a server. */
  Via: string;
  Spec: UrlSpec;
}

/** The form of a spec. */
export const urlSpecForm: Validator<UrlSpec> = record<UrlSpec>({
  kind: (kind) => (kind === "http" ? null : ""),
  url: text,
  method: text,
  headers: map(list(text)),
  body: text,
  disableRedirects: flag,
  tlsServerName: text,
  tlsSkipVerify: flag,
  intervalMs: number,
  timeoutMs: number,
  successBeforePassing: number,
  failuresBeforeWarning: number,
  failuresBeforeCritical: number,
  deregisterCriticalServiceAfterMs: number,
  outputBytesMax: number,
});

/** The descriptor of the `urlChecks` table. */
export const urlChecks: TableDescriptor<UrlCheck, RowTable<UrlCheck>> = {
  formatVersion: 6,
  position: 36,
  label: "UrlCheck",
  form: record<UrlCheck>({ CheckID: text, ServiceID: text, Cluster: text, Via: text, Spec: urlSpecForm }),
  key: (row) => fold(row.CheckID),
  create: () => new RowTable(),
  // A change without a topic would not reach the leader's checker.
  topics: () => ["url-checks"],
};
