// `exec`: runs a command on many nodes. The job is stored in a key held by a session and announced by an event. Agents
// that allow remote execution write their results back as keys.
// https://developer.hashicorp.com/consul/commands/exec
import type { CommandClient } from "../../client/command-client.ts";
import { holdSession } from "../../client/locks/held-session.ts";
import { text } from "../../util/bytes.ts";
import { nsPerMs } from "../../util/duration.ts";
import { stringifyJson } from "../../util/json.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { attempt, failed } from "../error-text.ts";

const SESSION_TTL_MS = 15_000;
/** The exit code if the command failed on a node, or a node acknowledged the job but did not finish it. */
const SOME_FAILED = 2;
const eventName = "_rexec";

export const exec: CliCommand = {
  name: "exec",
  synopsis: "Runs a command on many nodes",
  operands: "[options] [-|COMMAND...]",
  help: `Runs a command on every matching node whose agent has
disable_remote_exec = false. "-" reads a script from standard input. The exit
code is 2 when the command failed on a node.`,
  flags: [
    { name: "node", type: "string", placeholder: "regexp", usage: "Only nodes whose name matches." },
    { name: "prefix", type: "string", usage: "Key prefix for the job's data. The default is _rexec." },
    { name: "service", type: "string", placeholder: "regexp", usage: "Only nodes with a service that matches." },
    { name: "shell", type: "bool", usage: "Run the command through a shell. The default is true." },
    {
      name: "tag",
      type: "string",
      placeholder: "regexp",
      usage: "Only nodes whose service has a matching tag. Needs -service.",
    },
    { name: "verbose", type: "bool", usage: "Print progress messages." },
    {
      name: "wait",
      type: "duration",
      placeholder: "duration",
      usage: "Stop when no node has responded for this long. The default is 2s.",
    },
    {
      name: "wait-repl",
      type: "duration",
      placeholder: "duration",
      usage: "Time for the job to reach all servers before the event is fired. The default is 200ms.",
    },
  ],
  http: "datacenter",
  passthrough: true,
  async run(call) {
    const { args, flags, io } = call;
    if (args.length === 0) throw new UsageError("Must specify a command to execute");
    if (flags.string("tag") !== "" && flags.string("service") === "")
      throw new CliError("Cannot provide tag filter without service filter.");
    const spec = await jobSpec(call);
    const client = await call.client();
    const { Config } = (await client.agent.self()).value;
    const node = await sessionNode(call, client, Config.Datacenter);
    // With several addresses in -http-addr, the command may fail over, so the session must outlive its agent's node.
    const outlives = call.addresses.length > 1 && { NodeChecks: [], OutlivesNode: true };
    return call.interruptible(async (signal) => {
      const session = await holdSession(
        client.session,
        { Name: "Remote Exec", Behavior: "delete", ...(node === null ? {} : { Node: node }), ...outlives },
        SESSION_TTL_MS,
        { sleep: (ms, aborted) => io.sleep(ms, aborted), now: () => io.now() },
      );
      const dir = `${flags.string("prefix", eventName).replace(/\/+$/, "")}/${session.id}/`;
      try {
        await upload(client, `${dir}job`, spec, session.id);
        call.printVerbose("Uploaded remote execution spec");
        await io.sleep(flags.number("wait-repl", 200 * nsPerMs) / nsPerMs, signal);
        await fire(call, client, session.id);
        return await new Job(call, client, dir).wait(AbortSignal.any([signal, session.lost]));
      } finally {
        await session.end();
        await client.kv.deleteTree(dir);
      }
    });
  },
};

/** Encodes the job for the agents, with bytes in base64 and durations in nanoseconds. */
async function jobSpec(call: Invocation): Promise<string> {
  const { args, flags, io } = call;
  const Wait = flags.number("wait", 2000 * nsPerMs);
  if (args.length === 1 && args[0] === "-") return stringifyJson({ Script: await io.stdin(), Wait });
  return stringifyJson(flags.bool("shell", true) ? { Command: args.join(" "), Wait } : { Args: args, Wait });
}

/** Picks the node that a session in a remote datacenter must be bound to. Null for the local datacenter. */
async function sessionNode(call: Invocation, client: CommandClient, own: string): Promise<string | null> {
  const wanted = call.flags.string("datacenter");
  if (wanted === "" || wanted === own) return null;
  const servers = (await client.health.service("consul", { passing: true })).value;
  const node = servers[0]?.Node.Node;
  if (node === undefined) throw new CliError(`Failed to find Consul server in remote datacenter ${wanted}`);
  return node;
}

async function upload(client: CommandClient, key: string, spec: string, session: string): Promise<void> {
  const taken = await client.kv.put(key, spec, { acquire: session }).catch(failed("Failed to create job file"));
  if (!taken) throw new CliError("Failed to create job file: the key could not be acquired");
}

async function fire(call: Invocation, client: CommandClient, session: string): Promise<void> {
  const { flags } = call;
  const payload = stringifyJson({ Prefix: flags.string("prefix", eventName), Session: session });
  const filters = { node: flags.string("node"), service: flags.string("service"), tag: flags.string("tag") };
  const options = Object.fromEntries(Object.entries(filters).filter(([, pattern]) => pattern !== ""));
  const { ID } = await attempt("Failed to fire event", () => client.event.fire(eventName, payload, options));
  call.printVerbose(`Fired remote execution event: ${ID}`);
}

/**
 * Prints the results that nodes write below the job's prefix: `NODE/ack`, `NODE/out/…` and `NODE/exit`. It does not
 * know how many nodes will answer, so it stops when no key has changed for the time in -wait.
 */
class Job {
  readonly #call: Invocation;
  readonly #client: CommandClient;
  readonly #dir: string;
  readonly #seen = new Set<string>();
  #acknowledged = 0;
  #completed = 0;
  #failed = 0;

  constructor(call: Invocation, client: CommandClient, dir: string) {
    this.#call = call;
    this.#client = client;
    this.#dir = dir;
  }

  /** Returns the exit code. */
  async wait(signal: AbortSignal): Promise<number> {
    const { io, flags } = this.#call;
    const quietMs = flags.number("wait", 2000 * nsPerMs) / nsPerMs;
    let index: number | bigint | undefined;
    for (;;) {
      // Wait longer while some nodes are still running the job.
      const waitMs = this.#acknowledged > this.#completed ? 2 * quietMs : quietMs;
      const quiet = new AbortController();
      const reading = AbortSignal.any([signal, quiet.signal]);
      const keys = this.#client.kv.keys(this.#dir, { index, signal: reading });
      const heard = await Promise.race([keys, io.sleep(waitMs, signal).then(() => null)]);
      if (heard === null || signal.aborted) {
        quiet.abort();
        await keys.catch(() => {});
        break;
      }
      index = heard.index;
      // A node's "exit" key sorts before its output, but was written after it.
      const rank = (key: string): number => Number(key.endsWith("/exit"));
      for (const key of [...heard.value].sort((a, b) => rank(a) - rank(b))) await this.#report(key);
    }
    this.#call.print(`${this.#completed} / ${this.#acknowledged} node(s) completed / acknowledged`);
    if (signal.aborted) this.#call.warn("Stopped before all nodes were done");
    return this.#failed > 0 || this.#completed < this.#acknowledged ? SOME_FAILED : 0;
  }

  async #report(key: string): Promise<void> {
    const [node, kind] = key.slice(this.#dir.length).split("/");
    if (node === undefined || kind === undefined || this.#seen.has(key)) return;
    this.#seen.add(key);
    if (kind === "ack") {
      this.#acknowledged += 1;
      this.#call.printVerbose(`    ${node}: acknowledged event`);
    } else if (kind === "out") {
      const written = text(await this.#value(key));
      // Empty output is a heartbeat.
      if (written === "") this.#call.printVerbose(`    ${node}: heartbeat received`);
      else for (const line of written.replace(/\n$/, "").split("\n")) this.#call.printRow(`    ${node}: ${line}`);
    } else if (kind === "exit") {
      const code = Number(text(await this.#value(key)));
      this.#completed += 1;
      if (code !== 0) this.#failed += 1;
      this.#call.printRow(`==> ${node}: finished with exit code ${code}`);
    }
  }

  async #value(key: string): Promise<Uint8Array> {
    return (await this.#client.kv.get(key)).value?.Value ?? new Uint8Array(0);
  }
}
