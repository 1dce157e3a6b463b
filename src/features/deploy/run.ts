// `run`: starts a program, keeps it in discovery while it is healthy, and drains it before it stops.
import { childEnv } from "../../cli/child-process.ts";
import { CliError, type CliCommand, UsageError } from "../../cli/command.ts";
import { attempt } from "../../cli/error-text.ts";
import { printableLine } from "../../cli/escape-control-characters.ts";
import type { ChildHandle, CliSignal } from "../../cli/io.ts";
import type { RegisteredService } from "../../client/registration/place.ts";
import { requireSameMachine } from "../../client/registration/same-machine.ts";
import type { FlagValues } from "../../config/flag-parser.ts";
import { meansOf } from "./agents.ts";
import { durationFlag, durationText, graceFlag, msOf, requireOwnDatacenter, textOf } from "./flags.ts";
import { type Grace, graceOf, MARGIN_MS } from "./grace.ts";
import { Presence } from "./presence.ts";
import { probeOf } from "./probe.ts";
import { supervise } from "./supervise.ts";

/** The default of -deadline. Docker kills 10 s after its stop signal, so this leaves the program 3 s. */
const DEADLINE_MS = 7000;
const INTERVAL_MS = 2000;
const INTERVAL_MIN_MS = 500;
const CHECK_TIMEOUT_MS = 5000;
const STOP_SIGNALS: readonly CliSignal[] = ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH"];

/** The command. */
export const runService: CliCommand = {
  name: "run",
  synopsis: "Runs a program as a service, and drains it before it stops",
  operands: "[options] PROGRAM [ARGS...]",
  help: `Starts the program without a shell, and keeps it in discovery while its check
passes. An outage of the agent never stops the program.

    $ proconsul run -name=web -port=8080 -check=/health -- node server.js

On SIGTERM or SIGINT, it deregisters the instance, even the last one, gives
callers time to notice, and then passes the signal on to the program and all
that it has started. A second signal ends the wait. Other signals, such as
SIGHUP and SIGQUIT, go to the program's first process at once.

The exit code is the program's, or 128 plus the number of the signal that
ended it. It is 126 or 127 if the program cannot start, and 1 if the agent
refuses the service at the start.`,
  flags: [
    {
      name: "address",
      type: "string",
      usage: "Address of the service. The default is the node's address, if the agent is on this machine.",
    },
    {
      name: "check",
      type: "string",
      placeholder: "path",
      usage:
        "Path or URL that answers 2xx while the program is healthy. A path is asked at -address, or else 127.0.0.1. The default is to connect to -port.",
    },
    durationFlag("check-timeout", "How long a check may take. The default is 5s."),
    durationFlag(
      "deadline",
      "The longest time from a signal until the program gets it. The default is 7s, or 1s more than -grace.",
    ),
    graceFlag,
    {
      name: "id",
      type: "string",
      usage: "Id of the instance. The default is the name, with a suffix if that is taken.",
    },
    durationFlag(
      "interval",
      "Time between checks, and between heartbeats. Without three of those, the instance is critical. The default is 2s.",
    ),
    durationFlag("kill-after", "Send SIGKILL this long after passing the signal on. The default is never."),
    { name: "meta", type: "string-map", placeholder: "key=value", usage: "Metadata. May be given repeatedly." },
    { name: "name", type: "string", usage: "Name of the service." },
    { name: "port", type: "int", placeholder: "int", usage: "Port of the service." },
    {
      name: "stop-signal",
      type: "string",
      placeholder: "signal",
      usage:
        "The signal on which the program finishes its requests, such as SIGQUIT for nginx. It starts the drain, as SIGTERM and SIGINT do, and the program gets it in their place.",
    },
    { name: "tag", type: "strings", usage: "A tag. May be given repeatedly." },
  ],
  http: "datacenter",
  passthrough: true,
  async run(call) {
    const { flags, io, args } = call;
    const service = serviceOf(flags);
    const program = call.operand("PROGRAM");
    requireOwnDatacenter(flags);
    const graceMs = msOf(flags, "grace");
    const deadlineMs = msOf(flags, "deadline") ?? Math.max(DEADLINE_MS, (graceMs ?? 0) + MARGIN_MS);
    const killAfterMs = msOf(flags, "kill-after");
    const stopSignal = stopSignalOf(flags);
    const intervalMs = msOf(flags, "interval", INTERVAL_MIN_MS) ?? INTERVAL_MS;
    const checkTimeoutMs = msOf(flags, "check-timeout", 1) ?? CHECK_TIMEOUT_MS;
    if (io.supervisor === undefined) throw new CliError("This runtime cannot run a program as a service");
    const supervisor = await io.supervisor();
    const probe = probeOf(io, supervisor, {
      check: textOf(flags, "check"),
      address: service.Address,
      port: service.Port,
    });
    const means = await meansOf(call);
    if (means.agents.length > 1 && service.Address === undefined)
      throw new UsageError(`With several agents, give the -address at which callers reach ${service.Name}`);
    if (service.Port !== undefined && service.Address === undefined)
      await requireSameMachine(means.client.transport.identity({}).base, service.Name).catch(() => {
        throw new UsageError(
          `The agent may be on another machine. Give the -address at which callers reach ${service.Name}`,
        );
      });
    const say = (line: string): void => call.warn(`proconsul: ${printableLine(line)}`);
    if (supervisor.isStuckBehindShell())
      say('a shell keeps the stop signal from this command, so it cannot drain. Start it with "exec proconsul run"');
    const start = (): Promise<ChildHandle> => io.spawn(args, { env: childEnv(io, {}), stdin: "inherit" });
    const grace = (): Promise<Grace> => graceOf(means, service.Name, graceMs);
    void grace().then(({ ms, reason }) => {
      if (ms <= deadlineMs) return;
      say(
        `callers need ${durationText(ms)} to notice a stop, ${reason}. Raise -deadline, and your supervisor's timeout`,
      );
    });
    const presence = new Presence(means, { service, probe, intervalMs, checkTimeoutMs, say });
    const { code, failure } = await attempt(`Error registering ${service.Name}, so the program was not started`, () =>
      supervise(means, { presence, supervisor, deadlineMs, killAfterMs, stopSignal, grace, say, start }),
    );
    if (failure !== undefined) say(`cannot start ${program}: ${failure}`);
    return code;
  },
};

function stopSignalOf(flags: FlagValues): CliSignal | undefined {
  const name = textOf(flags, "stop-signal")?.toUpperCase();
  if (name === undefined) return undefined;
  const signal = STOP_SIGNALS.find((each) => each === name || each === `SIG${name}`);
  if (signal === undefined) throw new UsageError(`-stop-signal must be one of ${STOP_SIGNALS.join(", ")}`);
  return signal;
}

function serviceOf(flags: FlagValues): RegisteredService {
  const Name = textOf(flags, "name");
  if (Name === undefined) throw new UsageError("Give the service's -name");
  const ID = textOf(flags, "id");
  const Address = textOf(flags, "address");
  if (Address !== undefined && /\s/.test(Address)) throw new UsageError("-address must be one address or host name");
  if (ID === "consul" || Name === "consul")
    throw new UsageError('"consul" stands for the servers. Choose another name');
  const Port = flags.number("port");
  if (flags.has("port") && (Port < 1 || Port > 65_535)) throw new UsageError("-port must be between 1 and 65535");
  return {
    Name,
    ...(ID !== undefined && { ID }),
    ...(Address !== undefined && { Address }),
    ...(flags.has("port") && { Port }),
    Tags: [...flags.strings("tag")],
    Meta: Object.fromEntries(flags.map("meta")),
  };
}
