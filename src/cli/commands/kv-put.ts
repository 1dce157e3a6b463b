// `kv put`: writes a value, optionally with check-and-set, a lock or a TTL.
import type { PutOptions } from "../../client/kv/requests.ts";
import { decodeBase64 } from "../../util/base64.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError } from "../command.ts";
import { readTextOperand } from "../text-input.ts";
import { ttlMsOf } from "../ttl-flag.ts";

export const kvPut: CliCommand = {
  name: "kv put",
  synopsis: "Writes a value",
  operands: "[options] KEY [DATA]",
  help: `Writes DATA to KEY; without DATA, an empty value. "@path" takes the data
from a file, "-" from standard input.

    $ proconsul kv put app/name hello
    $ proconsul kv put app/config @config.json

To write only if the key has not changed since it was read:

    $ proconsul kv put -cas -modify-index=844 app/name hello

To write a key that expires, which Consul cannot do:

    $ proconsul kv put -ttl=5m codes/7f3a hello`,
  flags: [
    { name: "acquire", type: "bool", usage: "Take the key's lock; needs -session." },
    { name: "base64", type: "bool", usage: "DATA is base64." },
    {
      name: "cas",
      type: "bool",
      usage: "Write only if the key's index is -modify-index. An index of 0 means the key must not exist.",
    },
    { name: "flags", type: "uint", placeholder: "uint", usage: "A number to keep with the value. The default is 0." },
    { name: "modify-index", type: "uint", placeholder: "uint", usage: "Index for -cas. The default is 0." },
    { name: "release", type: "bool", usage: "Release the key's lock; needs -session." },
    { name: "session", type: "string", placeholder: "id", usage: "Session for -acquire and -release." },
    {
      name: "ttl",
      type: "string",
      placeholder: "duration",
      usage: "The key expires after this time, such as 30s or 168h. A bare number means seconds.",
    },
  ],
  http: "datacenter",
  async run(call) {
    const { flags, args } = call;
    const key = writtenKey(call);
    const session = flags.string("session");
    const acquire = flags.bool("acquire");
    const release = flags.bool("release");
    if ((acquire || release) && session === "")
      throw new CliError("Error! Missing -session (required with -acquire and -release)");
    const ttlMs = ttlMsOf(flags);
    if ((acquire || release) && ttlMs !== undefined)
      throw new CliError("Error! A lock cannot have a TTL: leave out -ttl, and give the session one");
    const value = await readValue(call, args[1]);
    const { kv } = await call.client();
    const options: PutOptions = { flags: flags.has("flags") ? flags.uint("flags") : undefined, ttlMs };
    if (flags.bool("cas")) {
      const index = flags.uint("modify-index");
      if (await kv.put(key, value, { ...options, cas: index })) return written(call, key);
      throw new CliError(
        index === 0
          ? `Error! Did not write to ${key}: CAS performed with index=0 and key already exists.`
          : `Error! Did not write to ${key}: CAS failed`,
      );
    }
    if (acquire) {
      if (!(await kv.put(key, value, { ...options, acquire: session })))
        throw new CliError("Error! Did not acquire lock");
      call.printRow(`Success! Lock acquired on: ${key}`);
      return 0;
    }
    if (release) {
      if (!(await kv.put(key, value, { ...options, release: session })))
        throw new CliError("Error! Did not release lock");
      call.printRow(`Success! Lock released on: ${key}`);
      return 0;
    }
    await kv.put(key, value, options);
    return written(call, key);
  },
};

/** The first operand, as a key to write. @throws CliError */
export function writtenKey({ args: [key] }: Invocation): string {
  if (key === undefined) throw new CliError("Error! Missing KEY argument");
  if (key.startsWith("/")) throw new CliError(`Error! Invalid key. Key must not begin with a '/': ${key}`);
  return key;
}

function written(call: Invocation, key: string): number {
  call.printRow(`Success! Data written to: ${key}`);
  return 0;
}

async function readValue(call: Invocation, operand: string | undefined): Promise<Uint8Array> {
  if (operand === undefined) return new Uint8Array(0);
  if (!call.flags.bool("base64")) return call.readOperand(operand);
  const encoded = await readTextOperand(call, operand);
  try {
    return decodeBase64(encoded);
  } catch (error) {
    throw new CliError(`Error! Cannot base 64 decode data: ${(error as Error).message}`, { cause: error });
  }
}
