// `doctor`: says what an experienced operator would find. Not in Consul.
import { CliError, type Command, type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../../cli/format-flag.ts";
import { judge, type Report } from "../../../client/doctor/build-report.ts";
import { Unknown } from "../../../client/doctor/facts.ts";
import { gather, GATHER_MS } from "../../../client/doctor/gather-facts.ts";
import { stringifyJson } from "../../../util/json.ts";

/** The command. */
export const doctor: Command = {
  name: "doctor",
  synopsis: "Finds what is unsafe or about to fail, and says how to mend it",
  help: `Checks an agent, its machine and its datacenter. It prints the worst finding
first, each with its remedy, and changes nothing. The token needs agent:read,
operator:read and node:read.

The exit code is 0 if all is well, and 2 if there are findings. It is 1 if
there are none, but the agent could not be asked or a check could not be made.`,
  flags: [formatFlag],
  http: true,
  async run(call) {
    const isJson = wantsJson(call.flags);
    // The report would mix this agent with the servers of another datacenter.
    if (call.flags.has("datacenter"))
      throw new UsageError("-datacenter cannot be used: set -http-addr to an agent of that datacenter");
    const { transport } = await call.client();
    const deadline = new AbortController();
    void call.io.sleep(GATHER_MS, deadline.signal).then(() => deadline.abort());
    const facts = await gather(transport, deadline.signal, errorText);
    deadline.abort();
    if (facts instanceof Unknown) throw new CliError(`Error asking the agent: ${facts.why}`);
    const report = judge(facts);
    if (isJson) call.print(stringifyJson(report, true).trimEnd());
    else print(call, report);
    if (report.Findings.length > 0) return 2;
    return report.Unchecked.length > 0 ? 1 : 0;
  },
};

function print(call: Invocation, { Findings, Unchecked, Passed, Usage }: Report): void {
  for (const { Severity, Check, Problem, Remedy, Commands } of Findings) {
    call.printRow(`${Severity.toUpperCase()} ${Check}: ${Problem}`);
    call.printRow(`  ${Remedy}`);
    for (const command of Commands) call.printRow(`    $ ${command}`);
    call.print("");
  }
  for (const reason of new Set(Unchecked.map(({ Reason }) => Reason))) {
    const checks = Unchecked.filter(({ Reason }) => Reason === reason).map(({ Check }) => Check);
    call.printRow(`COULD NOT CHECK ${checks.join(", ")}: ${reason}`);
    call.print("");
  }
  if (Unchecked.some(({ Reason }) => Reason.includes("anonymous token")))
    call.print('Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE. "init" left a token on the first server.\n');
  if (Usage !== undefined) call.print(`${Usage}\n`);
  const unchecked = new Set(Unchecked.map(({ Check }) => Check)).size;
  if (Findings.length + unchecked === 0) call.print(`All is well: ${Passed.length} checks passed.`);
  else call.print(`Findings: ${Findings.length}. Could not check: ${unchecked}. Passed: ${Passed.length}.`);
}
