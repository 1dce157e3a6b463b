// `kv delete`: deletes a key, or everything below a prefix.
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import { keyOperand } from "./kv-get.ts";

export const kvDelete: CliCommand = {
  name: "kv delete",
  synopsis: "Deletes a key, or the keys below a prefix",
  operands: "[options] KEY_OR_PREFIX",
  help: `Deletes a key. A missing key is not an error.

    $ proconsul kv delete app/name

With -recurse, deletes all keys that begin with the prefix. An empty prefix
or "/" needs -all, because an unset variable leaves one.

    $ proconsul kv delete -recurse app/`,
  flags: [
    { name: "all", type: "bool", usage: "With -recurse: allow deleting every key." },
    { name: "cas", type: "bool", usage: "Delete only if the key's index is -modify-index." },
    { name: "modify-index", type: "uint", placeholder: "uint", usage: "Index for -cas, greater than 0." },
    { name: "recurse", type: "bool", usage: "Delete every key that begins with the prefix." },
  ],
  http: "datacenter",
  async run(call) {
    const { flags, args } = call;
    const cas = flags.bool("cas");
    const recurse = flags.bool("recurse");
    const key = keyOperand(call, recurse);
    const index = flags.uint("modify-index");
    const all = flags.bool("all");
    if (all && (!recurse || key !== "")) throw new CliError("Error! -all needs -recurse, and no prefix");
    if ((args.length === 0 && !all) || (key === "" && !recurse)) throw new CliError("Error! Missing KEY argument");
    if (key === "" && !all)
      throw new CliError(
        'Error! This prefix names every key, so nothing was deleted. Fill in its empty part, or run "kv delete -recurse -all"',
      );
    if (recurse && cas) throw new CliError("Error! Cannot specify -cas with -recurse!");
    if (cas && index === 0) throw new CliError("Error! Must specify -modify-index with -cas!");
    if (!cas && index !== 0) throw new CliError("Error! Cannot specify -modify-index without -cas!");
    const { kv } = await call.client();
    if (recurse) {
      await kv.deleteTree(key);
      call.printRow(`Success! Deleted keys with prefix: ${key}`);
      return 0;
    }
    if (!(await kv.delete(key, cas ? { cas: index } : {})))
      throw new CliError(`Error! Did not delete key ${key}: CAS failed`);
    call.printRow(`Success! Deleted key: ${key}`);
    return 0;
  },
};
