// `keygen`: generates a gossip encryption key.
import type { CliCommand } from "../command.ts";

export const keygen: CliCommand = {
  name: "keygen",
  synopsis: "Generates a gossip encryption key",
  help: `Prints 32 random bytes in base64, for "encrypt" in the configuration.`,
  async run(call) {
    call.print(call.io.random(32).toBase64());
    return 0;
  },
};
