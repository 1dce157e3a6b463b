// Before 1.9, Consul stored each intention as a record of its own. We store one entry for each destination, as later
// versions do.
import { sha256 } from "@noble/hashes/sha2.js";
import { fold } from "../../../state/row-key.ts";
import type { ConfigEntry, Indexed } from "../../../types/records.ts";
import { isUuid, utf8, uuid } from "../../../util/bytes.ts";
import { decode, map, object, string } from "../../../util/decode-json.ts";
import { completeIntentions, type IntentionSource } from "../../mesh/config-entry/intention-rules.ts";
import { items } from "../../mesh/config-entry/rule-helpers.ts";
import { entryRow } from "./config-entries.ts";
import { indexes, time, timeBytes } from "./go-types.ts";
import type { Losses } from "./left-out.ts";

const intention = object({
  ID: string,
  Description: string,
  SourceName: string,
  DestinationName: string,
  Action: string,
  Meta: map(string),
  CreatedAt: time,
  UpdatedAt: time,
  ...indexes,
});

/** Groups intention records by destination. */
export class IntentionEntries {
  readonly #byDestination = new Map<string, Indexed & { Name: string; Sources: object[] }>();

  /** @throws DecodeError */
  add(value: unknown): void {
    const { DestinationName: Name, CreateIndex, ModifyIndex, ...given } = decode(intention, value);
    const entry = this.#byDestination.getOrInsert(fold(Name), { Name, Sources: [], CreateIndex, ModifyIndex });
    entry.CreateIndex = Math.min(entry.CreateIndex, CreateIndex);
    entry.ModifyIndex = Math.max(entry.ModifyIndex, ModifyIndex);
    entry.Sources.push({
      Name: given.SourceName,
      Action: given.Action,
      Description: given.Description,
      LegacyID: given.ID,
      LegacyMeta: given.Meta,
      LegacyCreateTime: new Date(given.CreatedAt).toISOString(),
      LegacyUpdateTime: new Date(given.UpdatedAt).toISOString(),
    });
  }

  entries(): ConfigEntry[] {
    return [...this.#byDestination.values()].map((fields) => {
      const entry = entryRow("service-intentions", { ...fields });
      completeIntentions(entry);
      return entry;
    });
  }
}

/** The intention records for an entry. A source with conditions that an old Consul cannot check is denied. */
export function intentionRecords(entry: ConfigEntry, losses: Losses): object[] {
  return items<IntentionSource>(entry, "Sources").flatMap((source) => {
    const { LegacyID = "", LegacyCreateTime = "", LegacyUpdateTime = "" } = source;
    const name = `${source.Name} => ${entry.Name}`;
    if (source.Peer !== undefined) {
      losses.add("intentions for peers", name);
      return [];
    }
    const isConditional = source.Permissions !== undefined || entry["JWT"] !== undefined;
    if (isConditional) losses.add("HTTP and JWT conditions of intentions, which now deny", name);
    return {
      ID: isUuid(LegacyID) ? LegacyID : uuid(sha256(utf8(name)).subarray(0, 16)),
      Description: source.Description,
      SourceNS: "default",
      SourceName: source.Name,
      DestinationNS: "default",
      DestinationName: entry.Name,
      SourceType: source.Type,
      Action: isConditional ? "deny" : source.Action,
      Meta: source.LegacyMeta ?? {},
      Precedence: source.Precedence,
      CreatedAt: timeBytes(Date.parse(LegacyCreateTime)),
      UpdatedAt: timeBytes(Date.parse(LegacyUpdateTime)),
      // Secondary datacenters compare this to find changes.
      Hash: sha256(utf8(JSON.stringify(source))),
      CreateIndex: entry.CreateIndex,
      ModifyIndex: entry.ModifyIndex,
    };
  });
}
