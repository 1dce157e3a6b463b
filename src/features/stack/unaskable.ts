// Finds the records that a plan could not read back. A write carries the name in its body, where any name fits. A read
// needs the name in the path of a URL, where some do not.
import { NOT_SHOWN } from "./folder/problems.ts";
import { pathFault } from "./kinds/kind.ts";
import type { FileProblem, RecordBody, WantedRecord } from "./types.ts";

/** One problem for each record with a name that no URL can hold. */
export function unaskable(records: readonly WantedRecord[]): FileProblem[] {
  return records.flatMap((record) => {
    const fault = namesInUrls(record).map(pathFault).find(Boolean);
    if (fault === undefined) return [];
    return { ...record.place, message: record.isOutside ? NOT_SHOWN : `${fault}: change the name` };
  });
}

function namesInUrls({ kind, name, body }: WantedRecord): string[] {
  if (kind === "node" || kind === "config" || kind === "policy") return [name];
  if (kind === "service") return [String(body["Node"]), String((body["Service"] as RecordBody)["Service"])];
  return kind === "url" ? [String(body["Name"])] : [];
}
