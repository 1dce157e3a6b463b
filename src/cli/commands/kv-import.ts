// `kv import`: writes the output of `kv export` back into the store.
import { checkedPrefix } from "../../client/kv/prefix.ts";
import type { ClientError } from "../../client/transport.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { isTtlName } from "../../util/ttl-names.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError } from "../command.ts";
import { missingAtHint, parseJsonText, readTextOperand } from "../text-input.ts";
import { during, PayloadTransfer } from "../transfer.ts";
import { bytesOf, KeyWriter, type NewKey } from "../write-keys.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "read from ExpiresAt" }>;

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

interface Entry extends NewKey {
  /** The names of the entry's unknown fields that have a value. The import ignores them, and warns of each. */
  ignored: string[];
}

/**
 * The fields of an entry that cause no warning: those that are imported, and the indexes in the output of
 * `/v1/kv/?recurse`, which every store sets for itself.
 */
const EXPECTED = /^(?:[kK]ey|[fF]lags|[vV]alue|ExpiresAt|(?:Create|Modify|Lock)Index)$/;

/**
 * The form that `ExpiresAt` must have. It is checked first, because `Date.parse` would guess at text in any other form.
 * RFC 3339 also allows a space for the "T", and lower case.
 */
const RFC_3339 = /^\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d:\d\d)$/i;

export const kvImport: CliCommand = {
  name: "kv import",
  synopsis: "Imports an exported tree",
  operands: "[options] DATA",
  help: `Writes every entry of DATA: the JSON of "kv export", or that of the API's
/v1/kv/?recurse. "@path" takes it from a file, "-" from standard input.
Existing entries are overwritten. Keys keep their expiry times, and
those that have expired are left out. A field such as "ttl" is refused,
and other unknown fields cause a warning.

    $ proconsul kv import @app.json`,
  flags: [{ name: "prefix", type: "string", usage: "Prepend this prefix and a slash to every key." }],
  http: "datacenter",
  async run(call) {
    const [operand] = call.args;
    if (operand === undefined || operand === "") throw new CliError("Error! Missing DATA argument");
    const prefix = checkedPrefix(call.flags.string("prefix"));
    const entries = parseExport(await readTextOperand(call, operand), await missingAtHint(call, operand));
    const client = await call.client();
    // Keys without an expiry time go first. Consul refuses expiring keys, so an import into it still writes all the
    // rest.
    const ordered = entries
      .map((entry) => ({ ...entry, key: underPrefix(prefix, entry.key) }))
      .sort((a, b) => Number(a.expiresAt < Infinity) - Number(b.expiresAt < Infinity));
    const writer = new KeyWriter(call, client, ordered);
    const transfer = new PayloadTransfer(call.io, client.transport, "Importing", bytesOf(ordered));
    await during(transfer, () => call.interruptible((stop) => writer.run(transfer, stop))).catch(
      (error: ClientError) => {
        if (writer.outcome !== null) call.warn(writer.outcome);
        explainNoTtls(error);
      },
    );
    const { expired } = writer;
    if (expired > 0) call.warn(`Left out ${expired} expired ${expired === 1 ? "key" : "keys"}.`);
    warnOfIgnored(call, entries);
    return 0;
  },
};

function explainNoTtls(cause: ClientError): never {
  if (cause.status !== 501) throw cause;
  throw new CliError(
    "Error! Only the permanent keys were imported: Consul has no expiring keys, nor has a datacenter that still " +
      'migrates from it. To leave them out, use "kv export -skip-expiring".',
    { cause },
  );
}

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
    call.warn(
      `Ignored the field ${JSON.stringify(name)} of ${where}: only key, flags, value and ExpiresAt are imported.`,
    );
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
    const others = Object.entries(entry ?? {}).filter(([name, content]) => !EXPECTED.test(name) && content !== null);
    const [ttlName] = others.find(([name]) => isTtlName(name)) ?? [];
    if (ttlName !== undefined && !ExpiresAt)
      throw new CliError(
        `Error! ${JSON.stringify(key)} has the field ${JSON.stringify(ttlName)}, which an import does not obey. ` +
          'Nothing was imported. Give it a time in "ExpiresAt", or remove the entry and write it with "kv put -ttl".',
      );
    const expiresAt = !ExpiresAt
      ? Infinity
      : RFC_3339.test(ExpiresAt)
        ? Date.parse(ExpiresAt.replace(" ", "T").toUpperCase())
        : NaN;
    if (Number.isNaN(expiresAt))
      throw new CliError(`Cannot unmarshal data: ExpiresAt of entry ${at + 1} is not like "2030-01-31T12:00:00Z"`);
    const ignored = others.filter(([, content]) => content !== "").map(([name]) => name);
    try {
      return { key, flags, value: decodeBase64(value), expiresAt, ignored };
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
