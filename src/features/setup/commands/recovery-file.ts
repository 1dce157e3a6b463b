// `recovery-file save`: saves the keys that `init -rebuild` needs. Not in Consul.
import type { Command } from "../../../cli/command.ts";
import { attempt } from "../../../cli/error-text.ts";
import { utf8 } from "../../../util/bytes.ts";
import type { IssuedRecoveryFile } from "../rebuild/routes.ts";

const save: Command = {
  name: "recovery-file save",
  synopsis: "Saves the keys that rebuild a secure datacenter",
  operands: "[options] FILE",
  help: `Writes the datacenter's keys, and the backup's URL and key, to one file. With
it and a backup, "init -rebuild" brings the datacenter back on a new machine.

    $ proconsul recovery-file save dc1.recovery

The file grants everything, so keep it secret, and away from the servers. The
token needs acl:write. "doctor" says when to save it again.`,
  http: true,
  flags: [],
  async run(call) {
    const path = call.operand("FILE");
    const { transport } = await call.client();
    const { File, Fingerprint } = await attempt("Failed to make the recovery file", () =>
      transport.write<IssuedRecoveryFile>("PUT", "operator/recovery-file", {}, {}),
    );
    await call.writeFile(path, utf8(File), 0o600);
    await attempt(`Wrote ${path}, but failed to tell the servers`, () =>
      transport.write("PUT", "operator/recovery-file/saved", {}, {}, { Fingerprint }),
    );
    call.print(`Wrote ${path}. Move it away from the servers, such as into a password manager.`);
    return 0;
  },
};

/** The commands. */
export const recoveryFileCommands: readonly Command[] = [
  { name: "recovery-file", synopsis: "Prepares a secure datacenter for the loss of every server" },
  save,
];
