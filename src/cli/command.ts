// The command interface and the context that a command runs in. command-table.ts lists the commands; run.ts has the
// argument parsing, help and error handling that they share.
import { type CommandClient, createClient } from "../client/command-client.ts";
import type { ReadOptions } from "../client/transport.ts";
import type { FlagSpec, FlagValues } from "../config/flag-parser.ts";
import type { Feature } from "../http/feature.ts";
import type { SnapshotRecord } from "../state/snapshot.ts";
import type { LeftOut } from "../types/left-out.ts";
import { utf8 } from "../util/bytes.ts";
import { formatMoment, parseAgeMs } from "../util/moment.ts";
import { CliError, UsageError } from "./cli-error.ts";
import type { AgentList } from "./agent-list.ts";
import { addressesOf, type AgentConnection, connectionOf, locate } from "./agent-address-and-token.ts";
import type { CliIo } from "./io.ts";
import { parseLocalMoment } from "./moment.ts";
import { printable, printableLine } from "./escape-control-characters.ts";

export { CliError, UsageError } from "./cli-error.ts";

/** The program's name in usage lines. */
export const program = "proconsul";

/** An entry of the command table. */
export interface CliCommand {
  /** The full name, such as "kv get". */
  readonly name: string;
  /** One line, for the list of commands. */
  readonly synopsis: string;
  /** The rest of the usage line, such as "[options] KEY [DATA]". It also limits the number of operands. */
  readonly operands?: string;
  /** Paragraphs for the help, with examples indented. */
  readonly help?: string;
  readonly flags?: readonly FlagSpec[];
  /**
   * The command talks to an agent, so it also takes the connection flags. The value says what it does with a list in
   * `-http-addr`:
   * - "datacenter": it fails over.
   * - "any-agent": it stays with the first agent that answers, because its requests belong together.
   * - "agent": it refuses the list, because it matters which agent it reaches.
   */
  readonly http?: "datacenter" | "any-agent" | "agent";
  /** It only reads data that the journal keeps, so it also takes `-at`. */
  readonly past?: boolean;
  /** It changes nothing and may print for long, so it ends with its reader, as after `| head`. Others finish. */
  readonly streams?: boolean;
  /** Flags may also follow the operands. */
  readonly flagsAnywhere?: boolean;
  /** Arguments after the first operand belong to another program, so `-h` there does not print help. */
  readonly passthrough?: boolean;
  /** Skips flag parsing and passes every argument in `args`. */
  readonly raw?: boolean;
  /** The exit code for an error. The default is 1, which some commands need for an answer. */
  readonly failureCode?: number;
  /** Left out of the lists of commands. */
  readonly hidden?: boolean;
  /** Returns the exit code. Absent for a command group. @throws CliError, UsageError, ClientError */
  run?(call: Invocation): Promise<number>;
}

/** The words that a module's commands begin with, and a function that loads those commands. */
export type CommandModule = readonly [
  names: string | readonly string[],
  load: () => Promise<CliCommand | readonly CliCommand[]>,
];

/** What the optional features add to the command line. The runtime passes it in. */
export interface CliFeatures {
  readonly commands: readonly CommandModule[];
  /** Loads the features themselves, and with them most of an agent. */
  all(): Promise<readonly Pick<Feature, "validate">[]>;
  consulSnapshots(): Promise<ConsulSnapshots>;
  /** `validate` for a folder of settings. Returns the exit code, or null if it is an agent's configuration. */
  validateFolder?(call: Invocation, dir: string): Promise<number | null>;
}

/** The parts of `snapshot` that know Consul's format. `state` is the `state.bin` of one of its snapshots. */
export interface ConsulSnapshots {
  /** Fetches a snapshot from the agent, and returns a file that Consul can restore. */
  save(call: Invocation): Promise<Uint8Array>;
  /** Returns the records as they would be restored here. */
  read(state: Uint8Array): Promise<{ records: Iterable<SnapshotRecord>; leftOut: readonly LeftOut[] }>;
  /** Calls `count` with the type and size of each record, and with its name if it is a key. */
  measure(state: Uint8Array, count: (type: string, bytes: number, key: unknown) => void): Promise<void>;
}

/** One run of one command. */
export class Invocation {
  readonly io: CliIo;
  readonly flags: FlagValues;
  readonly features: CliFeatures;
  readonly #command: CliCommand;
  #resolved: Promise<AgentConnection> | undefined;
  #list: Promise<AgentList> | undefined;
  #address: string | undefined;
  #client: CommandClient | undefined;

  constructor(io: CliIo, flags: FlagValues, features: CliFeatures, command: CliCommand) {
    this.features = features;
    this.#command = command;
    this.io = io;
    this.flags = flags;
  }

  /** The arguments after the flags. */
  get args(): readonly string[] {
    return this.flags.args;
  }

  /** Writes a line of output, with control characters escaped. */
  print(line: string): void {
    this.io.stdout(printable(`${line}\n`));
  }

  printVerbose(line: string): void {
    if (this.flags.bool("verbose")) this.print(line);
  }

  /** Writes exactly one line, even if a name in it has a line break. */
  printRow(row: string): void {
    this.print(printableLine(row));
  }

  /** Writes a line of errors, warnings or progress. */
  warn(line: string): void {
    this.io.stderr(printable(`${line}\n`));
  }

  /** The agents' addresses, as given. Without a list, there is one. @throws CliError for an invalid list. */
  get addresses(): readonly string[] {
    return addressesOf(this.io, this.flags);
  }

  /** @param what names the command, or the form of it that needs this. @throws UsageError if a list is given. */
  requireOneAgent(what: string = this.#command.name): void {
    if (this.addresses.length > 1)
      throw new UsageError(
        `"${what}" must go to one particular agent, and with a list it could reach any. Give -http-addr one address.`,
      );
  }

  /** One of `addresses`. With a list, its agent has answered. @throws CliError, or ClientError if none does. */
  async address(): Promise<string> {
    const { addresses } = this;
    if (addresses.length === 1) return addresses[0]!;
    const list = await this.#agents();
    return this.#command.http === "any-agent" ? (this.#address ??= await list.find()) : list.find();
  }

  /** How to reach one agent. @param address is one of `addresses`, or replaces them all. @throws as `address` does. */
  async connection(address?: string): Promise<AgentConnection> {
    address ??= await this.address();
    // The addresses of a list differ in nothing else.
    const shared = await (this.#resolved ??= connectionOf(this.io, this.flags, address));
    return { ...shared, address: locate(address, this.io.env.CONSUL_HTTP_SSL).url };
  }

  /** Creates the client on first use. @throws as `address` does. */
  async client(): Promise<CommandClient> {
    return (this.#client ??= await this.clientIn(this.flags.string("datacenter")));
  }

  /** Creates a client like `client`, for another datacenter. "" is the agent's own. */
  async clientIn(name: string): Promise<CommandClient> {
    const datacenter = name || undefined;
    if (this.#command.http === "datacenter" && this.addresses.length > 1)
      return (await this.#agents()).client(datacenter);
    return clientOf({ ...(await this.connection()), datacenter });
  }

  /** Creates a client for one address alone, which `connection` describes. */
  async clientAt(address: string): Promise<CommandClient> {
    return clientOf(await this.connection(address));
  }

  #agents(): Promise<AgentList> {
    return (this.#list ??= import("./agent-list.ts").then(async ({ AgentList }) => {
      return new AgentList(this.io, await Promise.all(this.addresses.map((each) => this.connection(each))));
    }));
  }

  /** The bytes of a file, or of standard input for "-". @throws CliError */
  async readFile(path: string, what: string = "file"): Promise<Uint8Array> {
    if (path === "-") return this.io.stdin();
    try {
      return await this.io.readFile(path);
    } catch (error) {
      throw new CliError(`Failed to read ${what}: ${(error as Error).message}`, { cause: error });
    }
  }

  /** Replaces a file atomically. `mode` is the Unix permission bits. @throws CliError */
  async writeFile(path: string, content: Uint8Array, mode: number): Promise<void> {
    try {
      await this.io.writeFile(path, content, mode);
    } catch (error) {
      throw new CliError(`Failed to write file: ${(error as Error).message}`, { cause: error });
    }
  }

  /** Writes a key or a token, which only the owner can read, and git ignores. @throws CliError */
  async writeSecret(path: string, content: string): Promise<void> {
    await this.io.keepOutOfGit?.(path);
    await this.writeFile(path, utf8(content), 0o600);
  }

  /** Reads an operand: "-" is standard input, "@path" is a file, anything else is literal. @throws CliError */
  async readOperand(operand: string): Promise<Uint8Array> {
    if (operand === "-") return this.io.stdin();
    return operand.startsWith("@") ? this.readFile(operand.slice(1)) : utf8(operand);
  }

  /** The read options implied by `-stale` and `-at`. */
  get reads(): ReadOptions {
    const at = this.#command.past ? this.moment("at") : undefined;
    return { ...(this.flags.bool("stale") && { consistency: "stale" }), ...(at !== undefined && { at }) };
  }

  /** A flag's moment as the API takes it, or undefined without the flag. @throws OperationalError if it is invalid. */
  moment(flag: string): string | undefined {
    if (!this.flags.has(flag)) return undefined;
    const given = this.flags.string(flag);
    // An age, such as `10m`, is sent as it is for the server to resolve, in case this machine's clock is off.
    return parseAgeMs(given) === null ? formatMoment(parseLocalMoment(given, this.io.wall())) : given;
  }

  /** Runs `act` with a signal that aborts when the user interrupts the command. */
  async interruptible<T>(act: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    const off = this.io.onSignal(() => controller.abort());
    try {
      return await act(controller.signal);
    } finally {
      off();
    }
  }

  /** The first operand. @throws UsageError when there is none. */
  operand(what: string): string {
    const [first] = this.args;
    if (first === undefined || first === "") throw new UsageError(`Missing ${what} argument`);
    return first;
  }
}

const clientOf = (connection: AgentConnection): CommandClient =>
  createClient({ ...connection, ...connection.fetch.light });
