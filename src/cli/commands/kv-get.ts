// `kv get`: one value, a tree, or only keys.
import { checkedPrefix } from "../../client/kv/prefix.ts";
import type { KeyValue } from "../../client/types.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { text } from "../../util/bytes.ts";
import { CliError, type CliCommand, type Invocation } from "../command.ts";
import { printableLine } from "../escape-control-characters.ts";
import { wideColumns } from "../table.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "printed with the details" }>;

export const kvGet: CliCommand = {
  name: "kv get",
  past: true,
  synopsis: "Reads a value, or the values below a prefix",
  operands: "[options] [KEY_OR_PREFIX]",
  help: `Prints the value of a key. The value is printed as it is stored, with a
newline after it.

    $ proconsul kv get app/name

With -recurse, every key below a prefix with its value; with -keys, only
the keys.

    $ proconsul kv get -recurse app/`,
  flags: [
    { name: "base64", type: "bool", usage: "Print values in base64." },
    { name: "detailed", type: "bool", usage: "Print flags, indexes, session and expiry too." },
    { name: "keys", type: "bool", usage: "Print keys that begin with the prefix, without values." },
    { name: "recurse", type: "bool", usage: "Print every key that begins with the prefix." },
    {
      name: "separator",
      type: "string",
      placeholder: "string",
      usage: 'With -keys: truncate keys at this separator and drop duplicates. The default is "/".',
    },
  ],
  http: "datacenter",
  streams: true,
  async run(call) {
    const { flags } = call;
    const recurse = flags.bool("recurse");
    const isPrefix = recurse || flags.bool("keys");
    const key = keyOperand(call, isPrefix);
    if (key === "" && !isPrefix) throw new CliError("Error! Missing KEY argument");
    const { kv } = await call.client();
    if (flags.bool("keys")) {
      const separator = recurse ? "" : flags.string("separator", "/");
      for (const found of (await kv.keys(key, { ...call.reads, separator })).value) call.printRow(found);
      return 0;
    }
    if (recurse) {
      await printTree(call, key);
      return 0;
    }
    const entry = (await kv.get(key, call.reads)).value;
    if (entry === null) throw new CliError(`Error! No key exists at: ${key}`);
    if (flags.bool("detailed")) call.print(details(entry, flags.bool("base64")));
    else {
      call.io.stdout(flags.bool("base64") ? entry.Value.toBase64() : entry.Value);
      call.print("");
    }
    return 0;
  },
};

/** The first operand, without a leading slash. Keys never have one, but users often type it. @throws ClientError */
export function keyOperand({ args: [key = ""] }: Invocation, isPrefix: boolean): string {
  return (isPrefix ? checkedPrefix(key) : key).replace(/^\//, "");
}

async function printTree(call: Invocation, prefix: string): Promise<void> {
  const base64 = call.flags.bool("base64");
  const { readTree } = await import("../kv-tree.ts");
  let isFirst = true;
  for await (const entries of readTree(call, prefix))
    for (const entry of entries) {
      if (call.flags.bool("detailed")) {
        if (!isFirst) call.print("");
        isFirst = false;
        call.print(details(entry, base64));
      } else {
        call.io.stdout(`${printableLine(entry.Key)}:`);
        call.io.stdout(base64 ? entry.Value.toBase64() : entry.Value);
        call.print("");
      }
    }
}

function details(entry: KeyValue, base64: boolean): string {
  const value = base64 ? entry.Value.toBase64() : text(entry.Value);
  // A value of several lines continues in its column.
  const [first = "", ...more] = value.replace(/\r?\n$/, "").split(/\r?\n/);
  const table = wideColumns([
    ["CreateIndex", String(entry.CreateIndex)],
    ...(entry.ExpiresAt === undefined ? [] : [["ExpiresAt", entry.ExpiresAt]]),
    ["Flags", String(entry.Flags)],
    ["Key", entry.Key],
    ["LockIndex", String(entry.LockIndex)],
    ["ModifyIndex", String(entry.ModifyIndex)],
    ["Session", entry.Session || "-"],
  ]);
  const indent = table.indexOf(String(entry.CreateIndex));
  const lines = ["Value".padEnd(indent) + first, ...more.map((line) => " ".repeat(indent) + line)];
  return [table, ...lines.map((line) => printableLine(line).trimEnd())].join("\n");
}
