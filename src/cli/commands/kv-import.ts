// `kv import`: writes the output of `kv export` back into the store.
import type { KeyFields } from "../../types/key-fields.ts";
import { decodeBase64 } from "../../util/base64.ts";
import type { Command, Invocation } from "../command.ts";
import { CliError } from "../command.ts";
import { missingAtHint, parseJsonText, readTextOperand } from "../text-input.ts";
import { during, Transfer } from "../transfer.ts";
import { warnOfExpiring } from "./kv-export.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out" }>;

/** An entry in the format of either `kv export` or the API. */
interface Exported {
  key: string;
  flags: number | bigint | null;
  value: string | null;
  Key: string;
  Flags: number | bigint;
  Value: string | null;
  ExpiresAt: string;
}

interface Entry {
  key: string;
  flags: number | bigint;
  value: Uint8Array;
  isExpiring: boolean;
  /** The names of its fields that have a value, but no effect. */
  ignored: string[];
}

/** The fields that are read, and the indexes of the API's lists, which every store sets for itself. */
const EXPECTED = /^(?:[kK]ey|[fF]lags|[vV]alue|ExpiresAt|(?:Create|Modify|Lock)Index)$/;

export const kvImport: Command = {
  name: "kv import",
  synopsis: "Imports an exported tree",
  operands: "[options] DATA",
  help: `Writes every entry of DATA: the JSON of "kv export", or that of the API's
/v1/kv/?recurse. "@path" takes it from a file, "-" from standard input.
Existing entries are overwritten. Entries that expire are left out.
Only keys, flags and values are imported. Other fields cause a warning.

    $ proconsul kv import @app.json`,
  flags: [{ name: "prefix", type: "string", usage: "Prepend this prefix and a slash to every key." }],
  http: true,
  async run(call) {
    const [operand] = call.args;
    if (operand === undefined || operand === "") throw new CliError("Error! Missing DATA argument");
    const entries = parseExport(await readTextOperand(call, operand), await missingAtHint(call, operand));
    const { kv, transport } = await call.client();
    const permanent = entries.filter(({ isExpiring }) => !isExpiring);
    // Keys count too, so that empty values show progress.
    const totalBytes = permanent.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    await during(new Transfer(call.io, transport, "Importing", totalBytes), async (transfer) => {
      for (const { key, flags, value } of permanent) {
        const under = underPrefix(call.flags.string("prefix"), key);
        await transfer.send(key.length + value.length, (signal) => kv.put(under, value, { flags, signal }));
        call.printRow(`Imported: ${under}`);
      }
    });
    warnOfExpiring(call, entries.length - permanent.length);
    warnOfIgnored(call, permanent);
    return 0;
  },
};

/** Warns once for each field, however many entries have it. */
function warnOfIgnored(call: Invocation, entries: readonly Entry[]): void {
  const fields = new Map<string, { first: string; others: number }>();
  for (const { key, ignored } of entries)
    for (const name of ignored) {
      const seen = fields.get(name);
      if (seen === undefined) fields.set(name, { first: key, others: 0 });
      else seen.others += 1;
    }
  for (const [name, { first, others }] of fields) {
    const where = JSON.stringify(first) + (others > 0 ? ` and ${others} more` : "");
    const why = /ttl|expir/i.test(name)
      ? 'imported keys never expire. Use "kv put -ttl" for those that should'
      : "only key, flags and value are imported";
    call.warn(`Ignored the field ${JSON.stringify(name)} of ${where}: ${why}.`);
  }
}

/** Parses the whole input up front, so that bad input writes nothing. */
function parseExport(json: string, hint: string): Entry[] {
  let parsed: unknown;
  try {
    parsed = parseJsonText(json);
  } catch (error) {
    throw new CliError(`Cannot unmarshal data: ${(error as Error).message}${hint}`, { cause: error });
  }
  if (!Array.isArray(parsed)) throw new CliError("Cannot unmarshal data: a list of entries is expected");
  return parsed.map((entry: Partial<Exported> | null, at) => {
    const { Key, Flags = 0, Value, ExpiresAt } = entry ?? {};
    // An empty value is null.
    const { key = Key, flags: given = Flags, value: written = Value } = entry ?? {};
    const flags = given ?? 0;
    const value = written === null ? "" : written;
    if (typeof key !== "string" || typeof value !== "string" || !/^\d+$/.test(String(flags)))
      throw new CliError(
        `Cannot unmarshal data: entry ${at + 1} is not {"key": string, "flags": number, "value": base64}`,
      );
    const ignored = Object.entries(entry ?? {})
      .filter(([name, content]) => !EXPECTED.test(name) && content !== null && content !== "")
      .map(([name]) => name);
    try {
      return { key, flags, value: decodeBase64(value), isExpiring: Boolean(ExpiresAt), ignored };
    } catch (error) {
      throw new CliError(`Error base 64 decoding value for key ${key}: ${(error as Error).message}`, { cause: error });
    }
  });
}

/** Joins prefix and key with exactly one slash, since users treat prefixes as folders. */
function underPrefix(prefix: string, key: string): string {
  if (prefix === "") return key;
  return `${prefix.replace(/^\/+|\/+$/g, "")}/${key.replace(/^\/+/, "")}`;
}
