// During a migration from Consul, the store refuses the requests that it may not serve, with the code `migrating`. This
// catches that refusal, and hands the request to src/features/migration/live, which asks Consul instead. That code is
// loaded only once a migration needs it.
import type { Agent } from "../../agent/agent.ts";
import type { Answer, QueryOptions } from "../../rpc/answer.ts";
import type { CommandRequest, Origin, QueryRequest } from "../../rpc/request.ts";
import type { Detour } from "../../rpc/route/route.ts";
import { MIGRATION_TOPIC } from "../../state/tables/migration.ts";
import { OperationalError } from "../../types/error.ts";
import type { MigrationOutcome, MigrationStatus, MigrationStep } from "../../types/migration.ts";

/** An HTTP request for Consul, without its token. */
export interface ConsulCall {
  readonly method: string;
  /** The path and the query string. */
  readonly target: string;
  readonly body?: Uint8Array | undefined;
  /** The request waits until this machine's node is registered in Consul. */
  readonly node?: string | undefined;
}

/** Consul's reply. Header names are in lower case. */
export interface ConsulReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/** The options of a step. */
export interface StepArgs {
  readonly step: MigrationStep;
  /** Overrides every safety check. */
  readonly force: boolean;
  /** The names of the checks to override. */
  readonly ignore: readonly string[];
  readonly dryRun: boolean;
  /** For how long writes may be held. */
  readonly holdMs: number;
}

/** The longest that a step may hold writes. */
export const HOLD_MAX_MS = 120_000;

/** A client's request that the store has refused, or probably would. */
export interface FrontRequest<T> extends Origin, Pick<QueryOptions, "onGone"> {
  readonly call: ConsulCall;
  readonly startedMs: number;
  /** Serves the request from the store, with this query string. */
  here(query: string): T | Promise<T>;
  convert(reply: ConsulReply): T;
}

/** What src/features/migration/live does on a server. */
export interface MigrationServer {
  /** @param refreshes whether to read a new snapshot if the last one is old. The default is true. */
  status(refreshes?: boolean): Promise<MigrationStatus>;
  step(args: StepArgs): Promise<MigrationOutcome>;
  /** Both return null if the request had no effect and the store should be asked. */
  read(call: ConsulCall, token: string): Promise<ConsulReply | null>;
  write(call: ConsulCall, token: string): Promise<ConsulReply | null>;
  readonly isRestoring: boolean;
  stop(): void;
}

/** What src/features/migration/live does on any agent. */
export interface MigrationCode extends Detour {
  /** Null on a client agent. */
  readonly server: MigrationServer | null;
  query<A, R>(request: QueryRequest<A, R>, here: () => Answer<R> | Promise<Answer<R>>): Answer<R> | Promise<Answer<R>>;
  serve<T>(request: FrontRequest<T>): Promise<T>;
}

/** Loads src/features/migration/live for an agent. */
export type MigrationLoader = (agent: Agent) => Promise<MigrationCode>;

/** By agent. Every agent has an entry. */
export const migrations: WeakMap<object, AgentMigration> = new WeakMap();

/** An agent's link to its migration. */
export const migrationOf = (agent: object): AgentMigration => migrations.get(agent)!;

/** True if a migration kept the store from serving a request. */
export const isMigrating = (error: unknown): boolean => error instanceof OperationalError && error.code === "migrating";

/** Loads the migration's code on demand, and passes requests to it while Consul must serve them. */
export class AgentMigration implements Detour {
  /**
   * True if Consul served the last request. The next one then skips the store, which saves a call. It may be wrong: the
   * servers decide.
   */
  isInFront = false;
  readonly #agent: Agent;
  readonly #loader: MigrationLoader | undefined;
  #code: Promise<MigrationCode> | null = null;

  constructor(agent: Agent, loader: MigrationLoader | undefined) {
    this.#agent = agent;
    this.#loader = loader;
  }

  /** False if the runtime cannot migrate. */
  get isSupported(): boolean {
    return this.#loader !== undefined;
  }

  /** A server loads the code if it has a `migration` block, or once its store has an unfinished migration. */
  start(): void {
    if (!this.#agent.config.server || !this.isSupported) return;
    const { server, log, config } = this.#agent;
    const check = (): void => {
      if (config.migration === null && (server.state.migration?.Phase ?? "done") === "done") return;
      this.load().catch((error: unknown) => log.error("failed to continue the migration from Consul", { error }));
    };
    server.watches.onTouch([MIGRATION_TOPIC], check);
    check();
  }

  stop(): void {
    this.#code?.then(({ server }) => server?.stop()).catch(() => {});
  }

  query<A, R>(request: QueryRequest<A, R>, here: () => Answer<R> | Promise<Answer<R>>): Answer<R> | Promise<Answer<R>> {
    return this.either(here, async () => (await this.load()).query(request, here));
  }

  command<A, R>(request: CommandRequest<A, R>, here: () => R | Promise<R>): R | Promise<R> {
    return this.either(here, async () => (await this.load()).command(request, here));
  }

  /** Runs `here`, or `there` if the store refuses the request or probably would. */
  either<T>(here: () => T | Promise<T>, there: () => Promise<T>): T | Promise<T> {
    if (this.isInFront) return there();
    const refused = (error: unknown): Promise<T> => {
      if (isMigrating(error)) return there();
      throw error;
    };
    try {
      const result = here();
      return result instanceof Promise ? result.catch(refused) : result;
    } catch (error) {
      return refused(error);
    }
  }

  /** @throws OperationalError `unsupported` if the runtime cannot migrate. */
  async load(): Promise<MigrationCode> {
    if (this.#loader !== undefined) return (this.#code ??= this.#loader(this.#agent));
    throw new OperationalError("unsupported", "A migration from Consul needs agents on Node, Bun or Deno", {
      status: 501,
    });
  }
}
