// `kv export`: a tree as JSON, for `kv import`.
import type { KeyValue } from "../../client/types.ts";
import { encodeBase64 } from "../../util/base64.ts";
import type { Command } from "../command.ts";
import { readTree } from "../kv-tree.ts";
import { printable } from "../escape-control-characters.ts";
import { withoutSlash } from "./kv-get.ts";

export const kvExport: Command = {
  name: "kv export",
  past: true,
  synopsis: "Writes a tree of the store as JSON",
  operands: "[options] [PREFIX]",
  help: `Prints every key that begins with PREFIX, with flags and value (base64),
as JSON that "kv import" reads. Without PREFIX, the whole store.

    $ proconsul kv export app/ > app.json`,
  http: true,
  streams: true,
  async run(call) {
    let before = "[";
    for await (const entries of readTree(call, withoutSlash(call.args[0] ?? ""))) {
      call.io.stdout(printable(`${before}\n${entries.map(entryText).join(",\n")}`));
      before = ",";
    }
    // Only a complete export gets its closing bracket, so `kv import` refuses any other.
    call.print(before === "[" ? "[]" : "\n]");
    return 0;
  },
};

const entryText = ({ Key, Flags, Value }: KeyValue): string =>
  `\t{\n\t\t"key": ${JSON.stringify(Key)},\n\t\t"flags": ${Flags},\n\t\t"value": "${encodeBase64(Value)}"\n\t}`;
