// `kv export`: a tree as JSON, for `kv import`.
import type { KeyValue } from "../../client/types.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { encodeBase64 } from "../../util/base64.ts";
import type { Command, Invocation } from "../command.ts";
import { readTree } from "../kv-tree.ts";
import { printable } from "../escape-control-characters.ts";
import { withoutSlash } from "./kv-get.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out" }>;

export const kvExport: Command = {
  name: "kv export",
  past: true,
  synopsis: "Writes a tree of the store as JSON",
  operands: "[options] [PREFIX]",
  help: `Prints every key that begins with PREFIX, with flags and value (base64),
as JSON that "kv import" reads. Without PREFIX, the whole store. Keys
that expire are left out, because an import would keep them for ever.

    $ proconsul kv export app/ > app.json`,
  http: true,
  streams: true,
  async run(call) {
    let before = "[";
    let expiring = 0;
    for await (const all of readTree(call, withoutSlash(call.args[0] ?? ""))) {
      const entries = all.filter(({ ExpiresAt }) => ExpiresAt === undefined);
      expiring += all.length - entries.length;
      if (entries.length === 0) continue;
      call.io.stdout(printable(`${before}\n${entries.map(entryText).join(",\n")}`));
      before = ",";
    }
    // Only a complete export gets its closing bracket, so `kv import` refuses any other.
    call.print(before === "[" ? "[]" : "\n]");
    warnOfExpiring(call, expiring);
    return 0;
  },
};

/** Says how many keys with a deadline a command has left out, if any. */
export function warnOfExpiring(call: Invocation, count: number): void {
  if (count > 0)
    call.warn(`Left out ${count} expiring ${count === 1 ? "key" : "keys"}: an import cannot keep deadlines.`);
}

const entryText = ({ Key, Flags, Value }: KeyValue): string =>
  `\t{\n\t\t"key": ${JSON.stringify(Key)},\n\t\t"flags": ${Flags},\n\t\t"value": "${encodeBase64(Value)}"\n\t}`;
