// `recovery-file`: saves the keys that `init -rebuild` needs, and reads the backup's from there. Not in Consul.
import { CliError, type CliCommand, UsageError } from "../../../cli/command.ts";
import { attempt } from "../../../cli/error-text.ts";
import { text } from "../../../util/bytes.ts";
import { parseRecovery, type IssuedRecoveryFile } from "../../init/keys/recovery-file.ts";

const save: CliCommand = {
  name: "recovery-file save",
  synopsis: "Saves the keys that are needed to rebuild a secure datacenter",
  operands: "[options] FILE",
  help: `Writes the datacenter's keys, and the backup's URL and key, to one file. With
it and a backup, "init -rebuild" brings the datacenter back on a new machine.

    $ proconsul recovery-file save dc1.recovery

The file grants everything, so keep it secret, and away from the servers. The
token needs acl:write. "doctor" says when to save it again.`,
  http: "datacenter",
  flags: [
    {
      name: "force",
      type: "bool",
      usage: "Saves the file even if it lacks a backup URL or key that the previous file has.",
    },
  ],
  async run(call) {
    const path = call.operand("FILE");
    const { transport } = await call.client();
    const { File, Fingerprint, LosesBackup } = await attempt("Failed to make the recovery file", () =>
      transport.write<IssuedRecoveryFile>("PUT", "operator/recovery-file", {}, {}),
    );
    if (LosesBackup && !call.flags.bool("force"))
      throw new CliError(
        "Nothing was saved. The last recovery file has a backup's URL or key that the leader lacks, so a new one " +
          'could not open that archive. "proconsul recovery-file backup" gets them from it, for the servers. ' +
          "Or keep that file, and save under another name with -force.",
      );
    await call.writeSecret(path, File);
    await attempt(`Wrote ${path}, but failed to tell the servers`, () =>
      transport.write("PUT", "operator/recovery-file/saved", {}, {}, { Fingerprint }),
    );
    call.print(`Wrote ${path}. Move it away from the servers, such as into a password manager.`);
    return 0;
  },
};

const backup: CliCommand = {
  name: "recovery-file backup",
  synopsis: "Gets the backup block and its key from a recovery file",
  operands: "[options] FILE",
  help: `Prints the backup block, and writes its keys to the key file. It needs no agent.
Put both on each server, and make key_file the key's full path there.

    $ proconsul recovery-file backup -key-file backup.key dc1.recovery`,
  flags: [{ name: "key-file", type: "string", placeholder: "path", usage: "Where to write the archive's keys." }],
  async run(call) {
    const path = call.operand("FILE");
    const keyFile = call.flags.string("key-file");
    const { backup: saved } = parseRecovery(text(await call.readFile(path)));
    if (saved === null) throw new CliError(`${path} was saved without a backup: try an earlier recovery file`);
    const settings = Object.entries<string>(saved.settings);
    if (saved.keys.length > 0) {
      if (keyFile === "") throw new UsageError("The archive has a key: say with -key-file where to write it");
      const keys = `${saved.keys.join("\n")}\n`;
      const present = await call.io.readFile(keyFile).then(text, () => keys);
      if (present !== keys) throw new CliError(`${keyFile} exists, and may hold another key: choose another -key-file`);
      await call.writeSecret(keyFile, keys);
      settings.push(["key_file", keyFile]);
      call.warn(`Wrote ${keyFile}. Put it on each server, and make key_file its full path there.`);
    }
    call.print(["backup {", ...settings.map(([key, value]) => `  ${key} = ${JSON.stringify(value)}`), "}"].join("\n"));
    return 0;
  },
};

/** The commands. */
export const recoveryFileCommands: readonly CliCommand[] = [
  { name: "recovery-file", synopsis: "Prepares a secure datacenter for disaster recovery" },
  backup,
  save,
];
