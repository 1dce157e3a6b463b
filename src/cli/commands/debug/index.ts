// `debug`: records an agent for a while and writes an archive. https://developer.hashicorp.com/consul/commands/debug
import { gzipWhole } from "../../../host/gzip-whole.ts";
import { utf8 } from "../../../util/bytes.ts";
import { formatDuration, nsPerMs } from "../../../util/duration.ts";
import { stringifyJson } from "../../../util/json.ts";
import { packTar } from "../../../util/tar.ts";
import { CliError, type CliCommand, type Invocation } from "../../command.ts";
import { failed } from "../../error-text.ts";
import { Capture, type CapturePlan, timeName } from "./capture.ts";

const TARGETS = ["metrics", "logs", "pprof", "host", "agent", "members", "state"];
const DURATION_MS = 300_000;
const DURATION_MS_MIN = 10_000;
const INTERVAL_MS = 30_000;
const INTERVAL_MS_MIN = 5000;
/** The mode of the files that are written: only their owner may read them. */
const PRIVATE = 0o600;
/** The longest name of the folder inside the archive. Together with the longest file name, it must fit a tar header. */
const FOLDER_CHARS_MAX = 60;

/** The `debug` command. */
export const debug: CliCommand = {
  name: "debug",
  synopsis: "Records an archive for troubleshooting",
  help: `Records an agent's configuration, log, metrics and profiles, and the state of
its cluster. Secrets are left out, but names and addresses are not. If it is
interrupted, it saves what it has. It needs agent:read, node:read and
operator:read.`,
  flags: [
    { name: "archive", type: "bool", usage: "Write a .tar.gz file instead of a directory. The default is true." },
    {
      name: "capture",
      type: "strings",
      placeholder: "target",
      usage: `What to record: ${TARGETS.join(", ")}. May be repeated. The default is all.`,
    },
    { name: "duration", type: "duration", placeholder: "duration", usage: "How long to record. The default is 5m." },
    {
      name: "interval",
      type: "duration",
      placeholder: "duration",
      usage: "How often to record the heap and the state. The default is 30s.",
    },
    {
      name: "output",
      type: "string",
      placeholder: "path",
      usage: "The archive's path, without .tar.gz. The default is consul-debug-<time>.",
    },
    {
      name: "since",
      type: "string",
      placeholder: "duration",
      usage: "Refused: the agent keeps no past logs or metrics.",
    },
  ],
  http: "agent",
  async run(call) {
    const { io, flags } = call;
    const plan = planOf(call);
    const isArchive = flags.bool("archive", true);
    const output = flags.string("output").replace(/\/+$|\.tar\.gz$/, "") || `consul-debug-${timeName(io.wall())}`;
    const path = isArchive ? `${output}.tar.gz` : output;
    if ((await io.stat(path)) !== null) throw new CliError(`${path} already exists: choose another -output`);
    const self = await (await call.client()).agent.self().catch(failed("Error querying target agent"));
    const capture = new Capture(call, await call.connection());
    const index = {
      Version: 2,
      AgentVersion: self.value.Config.Version,
      Interval: shown(plan.intervalMs),
      Duration: shown(plan.durationMs),
      Targets: plan.targets,
      Errors: capture.errors,
    };
    const save = (): Promise<void> => {
      capture.files.set("index.json", utf8(stringifyJson(index, true)));
      return (isArchive ? writeArchive : writeFolder)(call, output, capture.files);
    };
    // Save once before recording, so that a path that cannot be written fails at once, and not minutes later.
    await save();
    call.print(`==> Capturing ${plan.targets.join(", ")} for up to ${index.Duration}. Press Ctrl-C to finish early.`);
    await call.interruptible((signal) => capture.run(plan, signal).then(save));
    call.print(`Saved debug archive: ${path}`);
    return 0;
  },
};

const shown = (ms: number): string => formatDuration(ms * nsPerMs);

function planOf(call: Invocation): CapturePlan {
  const { flags } = call;
  if (flags.has("since"))
    throw new CliError(
      "-since is unsupported: the agent keeps no past logs or metrics. Use -duration, and read log_file or syslog.",
    );
  const durationMs = flags.number("duration", DURATION_MS * nsPerMs) / nsPerMs;
  const intervalMs = flags.number("interval", Math.min(INTERVAL_MS, durationMs) * nsPerMs) / nsPerMs;
  if (durationMs < DURATION_MS_MIN) throw new CliError(`-duration must be at least ${shown(DURATION_MS_MIN)}`);
  if (intervalMs < INTERVAL_MS_MIN || intervalMs > durationMs)
    throw new CliError(`-interval must be between ${shown(INTERVAL_MS_MIN)} and the duration`);
  // "cluster" is Consul's old name for "members".
  const named = flags
    .strings("capture")
    .flatMap((list) => list.split(","))
    .map((name) => (name === "cluster" ? "members" : name));
  for (const name of named) {
    if (name === "ports") call.warn('Skipping "ports": this command does not probe ports. agent.json lists them.');
    else if (!TARGETS.includes(name)) throw new CliError(`Unknown target "${name}": choose from ${TARGETS.join(", ")}`);
  }
  return { targets: TARGETS.filter((name) => named.length === 0 || named.includes(name)), durationMs, intervalMs };
}

async function writeArchive(call: Invocation, output: string, files: Capture["files"]): Promise<void> {
  const folder = output
    .replace(/.*[/\\]/, "")
    .replace(/^$|^\.|[^\w.-]/g, "_")
    .slice(0, FOLDER_CHARS_MAX);
  const entries = [...files].map(([name, bytes]) => ({ name: `${folder}/${name}`, bytes }));
  const tar = packTar(entries, { mtime: Math.floor(call.io.wall() / 1000) });
  await call.writeFile(`${output}.tar.gz`, await gzipWhole(tar), PRIVATE);
}

async function writeFolder(call: Invocation, output: string, files: Capture["files"]): Promise<void> {
  for (const [name, bytes] of files) {
    const path = `${output}/${name}`;
    await call.io.makeDir?.(path.slice(0, path.lastIndexOf("/"))).catch((error: Error) => {
      throw new CliError(`Failed to create directory: ${error.message}`, { cause: error });
    });
    await call.writeFile(path, bytes, PRIVATE);
  }
}
