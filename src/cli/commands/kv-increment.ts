// `kv increment`: adds to a counter.
import type { ClientError } from "../../client/transport.ts";
import { CliError, type CliCommand } from "../command.ts";
import { ttlMsOf } from "../ttl-flag.ts";
import { writtenKey } from "./kv-put.ts";

const NOT_IMPLEMENTED = 501;

/** The `kv increment` command. */
export const kvIncrement: CliCommand = {
  name: "kv increment",
  synopsis: "Adds to a counter",
  operands: "[options] KEY",
  help: `Adds to the decimal integer in KEY, atomically, and prints the sum. A
missing key counts as 0. Consul has no counters.

    $ proconsul kv increment builds/number

To count within a minute from the first time:

    $ proconsul kv increment -ttl=1m attempts/7`,
  flags: [
    { name: "by", type: "string", placeholder: "int", usage: "What to add; may be negative. The default is 1." },
    {
      name: "ttl",
      type: "string",
      placeholder: "duration",
      usage: "If the key has no TTL yet, it expires after this time, such as 30s or 168h. A bare number means seconds.",
    },
  ],
  http: "datacenter",
  async run(call) {
    const key = writtenKey(call);
    const options = { by: stepOf(call.flags.string("by", "1")), ttlMs: ttlMsOf(call.flags) };
    const { kv } = await call.client();
    const { value } = await kv.increment(key, options).catch((cause: ClientError) => {
      // Against Consul, the client's error advises a programmer. Replace it with advice for the command line.
      if (cause.status !== NOT_IMPLEMENTED || cause.cause === undefined) throw cause;
      const advice = 'count with "kv get -detailed" and "kv put -cas"';
      throw new CliError(`Error! The agent is Consul, which has no increment: ${advice}`, { cause });
    });
    call.print(String(value));
    return 0;
  },
};

function stepOf(given: string): number {
  const by = Number(given);
  if (/^[+-]?\d+$/.test(given) && Number.isSafeInteger(by) && by !== 0) return by;
  throw new CliError(`Error! Invalid -by ${JSON.stringify(given)}: give an integer within ±(2^53 - 1) other than 0`);
}
