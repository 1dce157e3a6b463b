// `doctor`: says what an experienced operator would find. Not in Consul.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { errorText } from "../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import { judge, type DoctorReport } from "../../doctor/build-report.ts";
import { Unknown } from "../../doctor/facts.ts";
import { gather, GATHER_MS } from "../../doctor/gather-facts.ts";
import { means } from "../../types/error-phrases.ts";
import { stringifyJson } from "../../util/json.ts";
import { FILES } from "../init/init-files.ts";
import { operatorKey } from "./operator-key.ts";
import { hintLines } from "../../cli/shell-hints.ts";

const DATA_DIR = "/var/lib/proconsul";
const LOCAL = /^(?:unix:\/\/.*|(?:https?:\/\/)?(?:127\.0\.0\.1|localhost|\[::1\])?(?::\d+)?\/?)$/;

/** The command. */
export const doctor: CliCommand = {
  name: "doctor",
  synopsis: "Finds what is unsafe or about to fail, and says how to fix it",
  help: `Checks an agent, its machine and its datacenter. It prints the worst finding
first, each with its remedy, and changes nothing. The token needs agent:read,
operator:read and node:read. An agent that reaches no server cannot check it.
On a machine from "init", it then answers whoever can read its data directory.

The exit code is 0 if all is well, and 2 if there are findings. It is 1 if
there are none, but the agent could not be asked or a check could not be made.`,
  flags: [
    formatFlag,
    {
      name: "data-dir",
      type: "string",
      placeholder: "path",
      usage: `The agent's data directory, on a machine from "init". The default is ${DATA_DIR}.`,
    },
  ],
  http: "any-agent",
  async run(call) {
    const isJson = wantsJson(call.flags);
    // The report would mix this agent with the servers of another datacenter.
    if (call.flags.has("datacenter"))
      throw new UsageError("-datacenter cannot be used: set -http-addr to an agent of that datacenter");
    const { transport } = await call.client();
    const key = await keyOf(call);
    const deadline = new AbortController();
    void call.io.sleep(GATHER_MS, deadline.signal).then(() => deadline.abort());
    const facts = await gather(transport, deadline.signal, errorText, key);
    deadline.abort();
    if (facts instanceof Unknown) throw new CliError(`Error asking the agent: ${facts.why}`);
    const report = judge(facts);
    if (isJson) call.print(stringifyJson(report, true).trimEnd());
    else print(call, report);
    if (report.Findings.length > 0) return 2;
    return report.Unchecked.length > 0 ? 1 : 0;
  },
};

/**
 * The key with which the machine's operator gets the agent's facts when no server can check a token. Unless a directory
 * is named, the key goes only to an agent of this machine.
 */
async function keyOf(call: Invocation): Promise<string | undefined> {
  const given = call.flags.string("data-dir");
  if (given) return operatorKey(await call.readFile(`${given}/${FILES.settings}`, 'the settings of "init"'));
  if (!LOCAL.test(await call.address())) return undefined;
  return call.io.readFile(`${DATA_DIR}/${FILES.settings}`).then(operatorKey, () => undefined);
}

function print(call: Invocation, { Findings, Unchecked, Passed, Usage }: DoctorReport): void {
  for (const { Severity, Check, Problem, Remedy, Commands, Otherwise } of Findings) {
    call.printRow(`${Severity.toUpperCase()} ${Check}: ${Problem}`);
    for (const way of [{ Remedy, Commands }, ...(Otherwise ? [Otherwise] : [])]) {
      call.printRow(`  ${way.Remedy}`);
      for (const line of way.Commands.flatMap((command) => hintLines(call.io.env, command)))
        call.printRow(`    $ ${line}`);
      call.print("");
    }
  }
  for (const reason of new Set(Unchecked.map(({ Reason }) => Reason))) {
    const checks = Unchecked.filter(({ Reason }) => Reason === reason).map(({ Check }) => Check);
    call.printRow(`COULD NOT CHECK ${checks.join(", ")}: ${reason}`);
    call.print("");
  }
  if (Unchecked.some(({ Code, Reason }) => means(Code, Reason, "token-missing")))
    call.print('Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE. "init" left a token on the first server.\n');
  if (Usage !== undefined) call.print(`${Usage}\n`);
  const unchecked = new Set(Unchecked.map(({ Check }) => Check)).size;
  if (Findings.length + unchecked === 0) call.print(`All is well: ${Passed.length} checks passed.`);
  else call.print(`Findings: ${Findings.length}. Could not check: ${unchecked}. Passed: ${Passed.length}.`);
}
