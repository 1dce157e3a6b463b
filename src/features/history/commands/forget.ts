// `history forget`: removes old values from the journal, and says where copies remain.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import { confirm } from "../../../cli/confirm.ts";
import { localTime } from "../../../cli/moment.ts";
import { subjectOf } from "./subject-operands.ts";

/** Runs the command. */
export async function forgetValues(call: Invocation): Promise<number> {
  const { name, recurse } = subjectOf(call, ["kv"]);
  if (!call.args[1]) throw new UsageError('Missing KEY argument. For all keys, use "/".');
  const client = await call.client();
  const present = await (recurse ? client.kv.keys(name, { separator: "/" }) : client.kv.get(name));
  if ([present.value ?? []].flat().length > 0)
    call.warn("Present values are not forgotten. To get rid of one, change or delete it first.");
  await confirm(call, `Forget the old values of ${recurse ? `all keys under "${name}"` : name} for good?`);
  await client.history.forget(name, { recurse });
  call.print(
    "Forgotten. Copies remain in saved backups, and in the Raft log and snapshots until the servers replace those.",
  );
  // This fails if the datacenter has no archive.
  const backup = await client.operator.backup().catch(() => null);
  if (backup !== null)
    call.print(
      `They leave the backup archive by ${localTime(call.io.wall() + backup.RetentionMs).slice(0, 10)}, if its test restores keep passing.`,
    );
  return 0;
}
