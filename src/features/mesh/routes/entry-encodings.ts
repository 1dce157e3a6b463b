// The replies that hold config entries. A large entry is hashed and encoded in turns.
import type { Encoding } from "../../../http/json-encoding.ts";
import { jsonTexts } from "../../../http/large-value.ts";
import { jsonReply, textReply } from "../../../http/reply.ts";
import { ERROR_HEADER } from "../../../types/error.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import { stringifyJson } from "../../../util/json.ts";
import { quote } from "../../../util/quote.ts";
import { textSize } from "../config-entry/text-size.ts";
import { configEntryShape, hashInSteps } from "../endpoints/config-entry.ts";

/** This much is hashed and encoded in about 10 ms. */
const AT_ONCE_CHARS = 256 * 1024;
/** An entry up to this size is an ordinary row. Long lists of those are cut between the rows. */
const ROW_CHARS = 1024;

function partsOf(entry: ConfigEntry): unknown {
  if (textSize(entry) <= ROW_CHARS) return configEntryShape(entry);
  const { CreateIndex, ModifyIndex, ...fields } = entry;
  return { ...fields, Hash: () => hashInSteps(entry, jsonTexts(fields)), CreateIndex, ModifyIndex };
}

/** One entry, or the 404 for its name. */
export const oneEntry = (kind: string, name: string, pretty: boolean): Encoding<ConfigEntry | null> => ({
  form: `entry:${pretty}`,
  encode: (entry, headers) =>
    entry === null
      ? textReply(404, `Config entry not found for ${quote(kind)} / ${quote(name)}`, [
          ...headers,
          ERROR_HEADER,
          "not-found",
        ])
      : jsonReply(stringifyJson(configEntryShape(entry), pretty), headers),
  parts: (entry) => partsOf(entry!),
  isHuge: (entry) => textSize(entry) > AT_ONCE_CHARS,
});

/** A list of entries. */
export const allEntries = (pretty: boolean): Encoding<readonly ConfigEntry[]> => ({
  form: `entries:${pretty}`,
  encode: (list, headers) => jsonReply(stringifyJson(list.map(configEntryShape), pretty), headers),
  parts: (list) => list.map((entry) => () => partsOf(entry)),
  isHuge(list) {
    let chars = 0;
    return list.some((entry) => (chars += Math.max(0, textSize(entry) - ROW_CHARS)) > AT_ONCE_CHARS);
  },
});
