// Finds the record that a flag refers to, by its ID, a unique prefix of its ID, or its name.
import type { Read } from "../../../client/transport.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { isUuid } from "../../../util/bytes.ts";
import type { Invocation } from "../../command.ts";
import { CliError, UsageError } from "../../command.ts";

type Kind = "token" | "policy" | "role" | "binding rule";

/** Names that may stand for the ID of a built-in record. */
const BUILT_IN = new Map([
  ["token anonymous", "00000000-0000-0000-0000-000000000002"],
  ["policy global-management", "00000000-0000-0000-0000-000000000001"],
  ["policy builtin/global-read-only", "00000000-0000-0000-0000-000000000002"],
]);

/** Selects a policy, role or binding rule. */
export const idFlag: FlagSpec = { name: "id", type: "string", usage: "The ID, or a unique prefix of it." };

/** Expands a prefix to the one ID that starts with it. @throws CliError */
export async function fullId(call: Invocation, kind: Kind, prefix: string): Promise<string> {
  const known = isUuid(prefix) ? prefix : BUILT_IN.get(`${kind} ${prefix}`);
  if (known !== undefined) return known;
  // An empty prefix, as from an unset shell variable, would select a record if only one exists.
  if (prefix === "") throw new UsageError(`The ${kind} ID is empty`);
  const [id, other] = (await allIds(call, kind)).filter((each) => each.startsWith(prefix));
  if (id === undefined) throw new CliError(`No ${kind} ID starts with "${prefix}"`);
  if (other !== undefined) throw new CliError(`Several ${kind} IDs start with "${prefix}": give more of the ID`);
  return id;
}

async function allIds(call: Invocation, kind: Kind): Promise<string[]> {
  const { acl } = await call.client();
  const { value } = await acl[kind === "binding rule" ? "bindingRule" : kind].list(call.reads);
  return value.map((record) => ("AccessorID" in record ? record.AccessorID : record.ID));
}

/** The ID of the record that -id or else -name selects. @throws CliError, UsageError */
export async function selectedId(call: Invocation, kind: "policy" | "role"): Promise<string> {
  const id = call.flags.string("id");
  const name = call.flags.string("name");
  if (id !== "") return fullId(call, kind, id);
  if (name === "") throw new UsageError("Must specify either the -id or -name flag");
  const { acl } = await call.client();
  // Older Consuls cannot read a policy by its name.
  const record = (await acl[kind].list(call.reads)).value.find(({ Name }) => Name === name);
  if (record === undefined) throw new CliError(`No such ${kind}: "${name}"`);
  return record.ID;
}

/** Unwraps the read of a record that must exist. @throws CliError */
export function found<T>({ value }: Read<T | null>, kind: string, id: string): T {
  if (value === null) throw new CliError(`No such ${kind}: "${id}"`);
  return value;
}
