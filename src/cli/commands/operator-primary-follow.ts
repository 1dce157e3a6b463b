// `operator primary follow`, which Consul lacks. A datacenter that had ACLs or config entries before it became a
// secondary would lose them by copying the primary's, so it copies nothing until an operator confirms the loss. This
// command lists the records, saves a snapshot, and sends that confirmation.
import type { JoinPreview } from "../../types/join-preview.ts";
import { CliError, type CliCommand } from "../command.ts";
import { confirm, yesFlag } from "../confirm.ts";
import { attempt, errorText } from "../error-text.ts";
import { receiveSnapshot, verifying } from "../snapshot-file.ts";

const PATH = "operator/primary/follow";

/** The `operator primary follow` command. */
export const follow: CliCommand = {
  name: "operator primary follow",
  synopsis: "Lets a new secondary replace its own ACLs and config entries with the primary's",
  help: `A datacenter that had ACLs or config entries before it became a secondary copies
nothing from the primary until you run this command there. It lists the global
tokens, policies, roles and config entries that would be lost, asks, and saves a
snapshot first. It needs acl = "write".

    $ proconsul operator primary follow -dry-run`,
  flags: [
    { name: "dry-run", type: "bool", usage: "Lists what would be lost, and changes nothing." },
    {
      name: "save",
      type: "string",
      placeholder: "file",
      usage: "Where to save the snapshot. The default is a new file in the current folder.",
    },
    yesFlag,
  ],
  http: "datacenter",
  async run(call) {
    const { flags, io } = call;
    const client = await call.client();
    const { transport } = client;
    const { value } = await attempt("Failed to compare with the primary", () => transport.read<JoinPreview>(PATH));
    const { Datacenter, PrimaryDatacenter, Lost, LostCount, Digest } = value;
    if (Datacenter === PrimaryDatacenter)
      throw new CliError(`${Datacenter} is the primary. Run this in the secondary.`);
    if (LostCount === 0) {
      call.print(
        `${Datacenter} has nothing to confirm. "proconsul operator replication" shows whether it is up to date.`,
      );
      return 0;
    }
    call.print(`To follow ${PrimaryDatacenter}, ${Datacenter} must delete or replace these records:`);
    for (const { Kind, Name } of Lost) call.printRow(`  ${Kind} ${Name}`);
    if (LostCount > Lost.length) call.print(`  and ${LostCount - Lost.length} more`);
    if (Lost.some(({ Kind }) => Kind !== "config entry")) {
      call.print(
        "Local tokens stay, but lose those policies and roles. The anonymous token gets the primary's rights.",
      );
      call.print("Register services again that were registered with one of those tokens.");
    }
    if (flags.bool("dry-run")) return 0;

    const file = flags.string("save") || `${Datacenter}-before-${PrimaryDatacenter}-${Digest}.snap`;
    if ((await io.stat(file)) !== null) throw new CliError(`${file} exists already. Name a new file with -save.`);
    await confirm(call, `Save a snapshot to ${file}, and go on?`);
    try {
      await receiveSnapshot(call, client, {}, (value) =>
        io.writeFile(file, value.pipeThrough(verifying(() => {})), 0o600),
      );
    } catch (error) {
      throw new CliError(`Failed to save the snapshot, so nothing was changed: ${errorText(error)}`, { cause: error });
    }
    call.print(`Saved a snapshot with those records to ${file}.`);
    await attempt("Failed to confirm", () => transport.write("PUT", PATH, {}, { digest: Digest }));
    call.print(
      `${Datacenter} starts to copy. Check it with "proconsul operator replication" and a token of ${PrimaryDatacenter}.`,
    );
    return 0;
  },
};
