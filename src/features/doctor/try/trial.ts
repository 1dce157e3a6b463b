// One run of `try`: its names, its time limits, and what it has created and must remove.
import { errorText } from "../../../cli/error-text.ts";
import type { CliIo } from "../../../cli/io.ts";
import type { Client } from "../../../client/app-client.ts";
import { TimeoutError, within } from "../../../client/clock.ts";
import { ClientError, type RequestOptions } from "../../../client/transport.ts";
import type { CheckDefinition } from "../../../client/types.ts";

/** How long one request, or one expected change, may take. */
const WAIT_MS_MAX = 20_000;
/** If the command is killed, its sessions and its service end by themselves after about twice this time. */
export const ABANDONED_TTL = "10m";

/** A step cannot show what it is meant to show, although nothing has gone wrong. */
export class NotTried extends Error {
  override readonly name: string = "NotTried";
  readonly remedy: string;
  constructor(why: string, remedy: string) {
    super(why);
    this.remedy = remedy;
  }
}

/** Something that could not be removed. */
export interface LeftOver {
  What: string;
  Why: string;
  Remedy: string;
}

/** Something that the trial creates. */
interface Possession {
  readonly what: string;
  readonly remedy: string;
  remove(options: RequestOptions): Promise<unknown>;
}

/** The steps' access to the datacenter. */
export class Trial {
  readonly client: Client;
  readonly io: Pick<CliIo, "sleep">;
  /** The name of its service and of its sessions. */
  readonly name: string;
  /** All its keys begin with this. */
  readonly prefix: string;
  /** Aborts when the current step has ended, or is interrupted. */
  signal: AbortSignal = new AbortController().signal;
  readonly #owned = new Map<string, Possession>();
  #hasService = false;

  constructor(client: Client, io: Pick<CliIo, "sleep" | "random">) {
    const id = io.random(4).toHex();
    this.client = client;
    this.io = io;
    this.name = `proconsul-try-${id}`;
    this.prefix = `proconsul-try/${id}/`;
  }

  /** Waits for a read or a change. @throws Error that names `what` if it takes too long */
  expect<T>(what: string, read: (options: RequestOptions) => Promise<T>, ms: number = WAIT_MS_MAX): Promise<T> {
    return this.#inTime(what, read, ms, this.signal);
  }

  /** Writes. An interruption waits for that, or the write could arrive after the cleaning. */
  write<T>(what: string, write: (options: RequestOptions) => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    return this.#inTime(what, write, WAIT_MS_MAX, null);
  }

  /** Writes a key below the prefix. Returns false if a lock was refused. */
  put(key: string, value: string, lock: { acquire?: string; release?: string } = {}): Promise<boolean> {
    const { client, prefix } = this;
    const keys: Possession = {
      what: `the keys below ${prefix}`,
      remedy: `Run: proconsul kv delete -recurse ${prefix}`,
      remove: (options) => client.kv.deleteTree(prefix, options),
    };
    return this.#create(keys, "a write", (options) => client.kv.put(prefix + key, value, { ...options, ...lock }));
  }

  /** Creates a session, and returns its id. */
  session(): Promise<string> {
    const { client, name: Name } = this;
    const sessions: Possession = {
      what: `the sessions named ${Name}`,
      remedy: "They expire within 20 minutes.",
      // By name, because the reply with an id may have been lost.
      async remove(options) {
        for (const session of (await client.session.list(options)).value)
          if (session.Name === Name) await client.session.destroy(session.ID, options);
      },
    };
    const session = { Name, TTL: ABANDONED_TTL, Behavior: "delete" } as const;
    return this.#create(sessions, "a new session", (options) => client.session.create(session, options));
  }

  /** Adds a check to the trial's service, and returns its id. */
  async check(kind: string, definition: CheckDefinition): Promise<string> {
    await this.#service();
    const ID = `${this.name}:${kind}`;
    const check = { ...definition, ID, Name: kind, ServiceID: this.name };
    await this.write("a new check", (options) => this.client.agent.registerCheck(check, options));
    return ID;
  }

  /** Removes all that the trial has created, and returns what is left. Never rejects. */
  async cleanUp(): Promise<LeftOver[]> {
    const left: LeftOver[] = [];
    for (const { what, remedy, remove } of [...this.#owned.values()].reverse())
      await this.#inTime("the removal", remove, WAIT_MS_MAX, null).catch((error: unknown) =>
        left.push({ What: what, Why: errorText(error), Remedy: remedy }),
      );
    return left;
  }

  /** The service is in maintenance before any of its checks can fail, so it sends no alert and gets no traffic. */
  async #service(): Promise<void> {
    if (this.#hasService) return;
    const { agent } = this.client;
    const { name } = this;
    const service: Possession = {
      what: `the service ${name}`,
      remedy: `Run: proconsul services deregister -id=${name}`,
      remove: (options) =>
        agent.deregisterService(name, options).catch((error: unknown) => {
          if (!(error instanceof ClientError && error.status === 404)) throw error;
        }),
    };
    const Check = { TTL: ABANDONED_TTL, Status: "passing", DeregisterCriticalServiceAfter: ABANDONED_TTL } as const;
    await this.#create(service, "a new service", async (options) => {
      await agent.registerService({ Name: name, Check }, options);
      await agent.serviceMaintenance(name, true, "Only a trial, by `proconsul try`", options);
    });
    this.#hasService = true;
  }

  /** A write that gets no answer may still have happened, so only a refusal leaves nothing to remove. */
  async #create<T>(made: Possession, what: string, write: (options: RequestOptions) => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    const isFirst = !this.#owned.has(made.what);
    this.#owned.set(made.what, made);
    try {
      return await this.write(what, write);
    } catch (error) {
      if (isFirst && isDenied(error)) this.#owned.delete(made.what);
      throw error;
    }
  }

  async #inTime<T>(
    what: string,
    task: (options: RequestOptions) => Promise<T>,
    ms: number,
    outer: AbortSignal | null,
  ): Promise<T> {
    try {
      return await within(this.io.sleep.bind(this.io), ms, outer, (signal) => task({ signal }));
    } catch (error) {
      throw error instanceof TimeoutError ? new Error(`waited ${ms / 1000} s for ${what}`) : error;
    }
  }
}

/** Whether the token lacks a right. */
export const isDenied = (error: unknown): error is ClientError => error instanceof ClientError && error.status === 403;
