// `watch`: prints the result of a query, or runs a program whenever the result changes.
// https://developer.hashicorp.com/consul/docs/dynamic-app-config/watches
import type { CommandClient } from "../../client/command-client.ts";
import { checkedPrefix } from "../../client/kv/prefix.ts";
import type { CheckStatus, KeyValue } from "../../client/types.ts";
import { watch as watchChanges, type Watched } from "../../client/watch/blocking-watch.ts";
import type { FlagValues } from "../../config/flag-parser.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import type { Uint64 } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";
import { parseBool } from "../../util/parse-bool.ts";
import { childEnv, commandLine } from "../child-process.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../command.ts";
import { errorText } from "../error-text.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "given to the handler as ExpiresAt" }>;

/** The watch types whose data each agent keeps for itself, so they cannot fail over to another. */
const AT_AGENT = ["agent_service", "connect_leaf", "event"];
/**
 * The wait of each blocking query if `-http-addr` lists several agents. It is short, because an agent that has gone
 * silent is noticed, and the next one tried, only after the wait has run out.
 */
const FAILOVER_WAIT = "15s";

export const watch: CliCommand = {
  name: "watch",
  synopsis: "Watches for changes",
  operands: "[options] [COMMAND ...]",
  help: `Prints the result of a query as JSON. With COMMAND, runs it now and
whenever the result changes: it gets the JSON on standard input and the
index as CONSUL_INDEX. A command that fails ends the watch.

    $ proconsul watch -type=service -service=web ./reload.sh

Types and what they need: key (-key), keyprefix (-prefix), services, nodes,
service (-service), checks (-service or -state), event (-name),
agent_service (-service, an id), connect_roots, connect_leaf (-service).

An event watch runs COMMAND first with the agent's buffered events, then
with each new one.`,
  flags: [
    { name: "filter", type: "string", placeholder: "expression", usage: "Only entries that match this expression." },
    { name: "key", type: "string", usage: "Key to watch." },
    { name: "name", type: "string", usage: "Name of the event to watch for." },
    {
      name: "passingonly",
      type: "string",
      placeholder: "bool",
      usage: "true: only instances whose checks all pass.",
    },
    { name: "prefix", type: "string", usage: "Prefix of the keys to watch." },
    { name: "service", type: "string", usage: "Service to watch." },
    { name: "shell", type: "bool", usage: "Run the command through a shell. The default is true." },
    { name: "state", type: "string", usage: "State of the checks to watch: passing, warning, critical or any." },
    {
      name: "tag",
      type: "strings",
      usage: "Only instances with this tag. May be given repeatedly: all must match.",
    },
    { name: "type", type: "string", usage: "What to watch. Required." },
  ],
  http: "datacenter",
  passthrough: true,
  async run(call) {
    const type = call.flags.string("type");
    if (AT_AGENT.includes(type)) call.requireOneAgent(`watch -type=${type}`);
    const client = await call.client();
    const read = watched(call, client);
    // Fail now if the agent is unreachable, instead of retrying.
    await client.agent.self();
    // Retrying would not help either if the servers have no certificate authority.
    if (type.startsWith("connect_")) await client.ca.roots();
    return call.interruptible((signal) => follow(call, read, signal));
  },
};

async function follow(call: Invocation, read: Watched<unknown>, interrupted: AbortSignal): Promise<number> {
  const { io, args, flags } = call;
  const once = args.length === 0;
  const type = flags.string("type");
  const changes = watchChanges(read, {
    signal: interrupted,
    wait: call.addresses.length > 1 ? FAILOVER_WAIT : undefined,
    sleep: (ms, signal) => io.sleep(ms, signal),
    onError: (error, retryMs) =>
      call.warn(`consul.watch: Watch (type: ${type}) errored: ${errorText(error)}, retry in ${retryMs / 1000}s`),
  });
  for await (const { value, index } of changes) {
    if (once) {
      call.print(stringifyJson(value, true));
      return 0;
    }
    if (!(await handle(call, value, index, interrupted))) return 1;
  }
  return 0;
}

/** Runs the handler. Returns false if it failed. */
async function handle(call: Invocation, value: unknown, index: Uint64, interrupted: AbortSignal): Promise<boolean> {
  const { io, args, flags } = call;
  const child = await io.spawn(commandLine(io, args, flags.bool("shell", true)), {
    env: childEnv(io, { CONSUL_INDEX: String(index) }),
    stdin: utf8(`${stringifyJson(value)}\n`),
  });
  const stop = (): void => child.killAll("SIGTERM");
  if (interrupted.aborted) stop();
  interrupted.addEventListener("abort", stop);
  try {
    const { code, signal } = await child.exit;
    if (code === 0 || interrupted.aborted) return true;
    call.warn(`Error executing handler: ${signal === null ? `exit status ${code}` : `signal: ${signal}`}`);
  } catch (error) {
    call.warn(`Error executing handler: ${(error as Error).message}`);
  } finally {
    interrupted.removeEventListener("abort", stop);
    if (interrupted.aborted) await child.ended();
    await child.release();
  }
  return false;
}

/** Builds the query from the flags. @throws UsageError if they are invalid. */
function watched(call: Invocation, client: CommandClient): Watched<unknown> {
  const { flags } = call;
  const type = flags.string("type");
  const filter = flags.string("filter") || undefined;
  const own = { ...call.reads, filter };
  const service = (): string => needed(flags, "service", "service");
  switch (type) {
    case "":
      throw new UsageError("Watch type must be specified");
    case "key": {
      const key = needed(flags, "key", "key");
      return async (options) => {
        const read = await client.kv.get(key, { ...call.reads, ...options });
        return { ...read, value: read.value === null ? null : entryOf(read.value) };
      };
    }
    case "keyprefix": {
      const prefix = checkedPrefix(needed(flags, "prefix", "prefix"));
      return async (options) => {
        const read = await client.kv.list(prefix, { ...call.reads, ...options });
        return { ...read, value: read.value.length === 0 ? null : read.value.map(entryOf) };
      };
    }
    case "services":
      return (options) => client.catalog.services({ ...own, ...options });
    case "nodes":
      return (options) => client.catalog.nodes({ ...own, ...options });
    case "service": {
      const name = service();
      const passing = passingOnly(flags);
      const tag = flags.strings("tag");
      return (options) => client.health.service(name, { ...own, ...options, passing, tag });
    }
    case "checks":
      return checks(flags, client, own);
    case "event":
      return newEvents(client, flags.string("name") || undefined);
    case "connect_roots":
      return (options) => client.ca.roots(options);
    case "connect_leaf": {
      const name = service();
      return (options) => client.ca.leaf(name, options);
    }
    case "agent_service": {
      const id = service();
      return (options) => client.agent.service(id, options);
    }
    default:
      throw new UsageError(`Unsupported watch type: ${type}`);
  }
}

/** Reads the events since the previous read. The first read returns all of the agent's buffered events. */
function newEvents(client: CommandClient, name: string | undefined): Watched<unknown[]> {
  let lastId: string | undefined;
  let shown: unknown[] | null = null;
  return async (options) => {
    const read = await client.event.list({ ...options, name });
    // If the last event seen has dropped off the list, every listed event is new.
    const fresh = read.value.slice(read.value.findIndex(({ ID }) => ID === lastId) + 1);
    lastId = read.value.at(-1)?.ID ?? lastId;
    // When nothing is new the answer stays the same, so the watch does not report it.
    if (shown === null || fresh.length > 0)
      shown = fresh.map((event) => ({ ...event, Payload: orNull(event.Payload) }));
    return { ...read, value: shown };
  };
}

function checks(flags: FlagValues, client: CommandClient, own: { filter: string | undefined }): Watched<unknown> {
  const service = flags.string("service");
  const state = flags.string("state");
  if (service !== "" && state !== "") throw new UsageError("Cannot specify service and state");
  if (service !== "") return (options) => client.health.checks(service, { ...own, ...options });
  return (options) => client.health.state((state || "any") as CheckStatus | "any", { ...own, ...options });
}

function needed(flags: FlagValues, name: string, what: string): string {
  const value = flags.string(name);
  if (value === "") throw new UsageError(`Must specify a single ${what} to watch`);
  return value;
}

function passingOnly(flags: FlagValues): boolean {
  const given = flags.string("passingonly");
  if (given === "") return false;
  const passing = parseBool(given);
  if (passing === null) throw new CliError(`Failed to parse -passingonly flag: "${given}" is not a boolean`);
  return passing;
}

/** Converts an entry to Consul's watch format: fields in this order, and `Session` always present. */
function entryOf(entry: KeyValue): Record<string, unknown> {
  const { Key, CreateIndex, ModifyIndex, LockIndex, Flags, Value, Session = "", ExpiresAt } = entry;
  return {
    Key,
    CreateIndex,
    ModifyIndex,
    LockIndex,
    Flags,
    Value: orNull(Value),
    Session,
    ...(ExpiresAt && { ExpiresAt }),
  };
}

/** Consul writes an empty value as null. */
function orNull(bytes: Uint8Array): Uint8Array | null {
  return bytes.length === 0 ? null : bytes;
}
