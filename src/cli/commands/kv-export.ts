// `kv export`: a tree as JSON, for `kv import`.
import type { KeyValue } from "../../client/types.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { CliError, type CliCommand } from "../command.ts";
import { readTree } from "../kv-tree.ts";
import { printable } from "../escape-control-characters.ts";
import { keyOperand } from "./kv-get.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "written as ExpiresAt" }>;

export const kvExport: CliCommand = {
  name: "kv export",
  past: true,
  synopsis: "Writes a tree of the store as JSON",
  operands: "[options] [PREFIX]",
  help: `Prints every key that begins with PREFIX, with flags and value (base64),
as JSON that "kv import" reads. Without PREFIX, the whole store. Keys
keep their expiry times. It fails if ACLs hide some of the keys.

    $ proconsul kv export app/ > app.json`,
  flags: [
    {
      name: "allow-partial",
      type: "bool",
      usage: "Export the keys that the token may read, even if ACLs hide others.",
    },
    { name: "skip-expiring", type: "bool", usage: "Leave out keys that expire. Consul refuses a file that has any." },
  ],
  http: "datacenter",
  streams: true,
  async run(call) {
    // What to print before the next batch of entries: the opening bracket at first, then a comma.
    let before = "[";
    const prefix = keyOperand(call, true);
    const ifHidden = call.flags.bool("allow-partial")
      ? undefined
      : new CliError(
          `Error! ACLs hide keys, so nothing was exported. Use a token that may read all of ${JSON.stringify(prefix)}, or add -allow-partial.`,
        );
    for await (const all of readTree(call, prefix, ifHidden)) {
      const entries = call.flags.bool("skip-expiring") ? all.filter(({ ExpiresAt }) => !ExpiresAt) : all;
      if (entries.length === 0) continue;
      call.io.stdout(printable(`${before}\n${entries.map(entryText).join(",\n")}`));
      before = ",";
    }
    // Only a complete export gets its closing bracket, so `kv import` refuses any other.
    call.print(before === "[" ? "[]" : "\n]");
    return 0;
  },
};

function entryText({ Key, Flags, Value, ExpiresAt }: KeyValue): string {
  // Consul's import would ignore the expiry time, and keep the key for ever. Flags in quotes make it refuse the file.
  const flags = ExpiresAt ? `"${Flags}"` : Flags;
  const expiry = ExpiresAt ? `,\n\t\t"ExpiresAt": ${JSON.stringify(ExpiresAt)}` : "";
  return `\t{\n\t\t"key": ${JSON.stringify(Key)},\n\t\t"flags": ${flags},\n\t\t"value": "${Value.toBase64()}"${expiry}\n\t}`;
}
