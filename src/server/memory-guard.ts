// Keeps a server with little memory, such as a Durable Object, from filling itself until it dies. Keys stay on storage,
// but the catalog, the sessions and some other tables are held in memory once they are used. The guard warns early, and
// refuses what would grow those held tables beyond the platform's budget. It decides before a command enters the log,
// so the log is the same for all.
import { type Written, writtenBy } from "../state/commands/growth.ts";
import type { Command } from "../state/command.ts";
import { RESERVE, rowBytes } from "../state/storage/held-rows.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import { HELD_WARNING, type HeldMemory, heldText, MAKE_ROOM } from "../types/held-memory.ts";
import type { ServerOptions } from "./server-options.ts";
import type { ServerPart } from "./server-part.ts";

/** The server that is guarded. */
export interface GuardHost extends Pick<ServerOptions, "log" | "nodeName" | "platform"> {
  readonly server: { readonly state: StateStore };
}

/** What users call the held tables. All others are "other records". */
const KINDS: readonly (readonly [table: RegExp, kind: string])[] = [
  [/^(nodes|coordinates)$/, "nodes"],
  [/^(services|virtualIps)$/, "services"],
  [/^checks$/, "checks"],
  [/^sessions$/, "sessions"],
  [/^config$/, "config entries"],
  [/^queries$/, "prepared queries"],
  [/^acl/, "ACL policies and roles"],
  [/^stamps$/, "versions of shared keys"],
];

/** Sessions may always take this part of the limit, whatever else is held, so that locks keep working. */
const SESSION_ROOM = 0.1;
/**
 * A check's new status is never refused, and it brings its output along. So new outputs are cut from this share of the
 * limit on, or the checks could grow too large to be loaded.
 */
const OUTPUTS_UNTIL = 0.8;

/** The guard of a server whose platform has tables and a memory budget. */
export class MemoryGuard implements ServerPart {
  readonly limitBytes: number;
  readonly #host: GuardHost;
  #localBytes = 0;
  #hasWarned = false;

  /** Null on a platform with a machine's memory. */
  static of(host: GuardHost): MemoryGuard | null {
    const { tables, memory } = host.platform;
    return tables === undefined || memory === undefined ? null : new MemoryGuard(host, memory.heldBytes);
  }

  private constructor(host: GuardHost, limitBytes: number) {
    this.#host = host;
    this.limitBytes = limitBytes;
  }

  /** What is held, and its limit. It loads no table. */
  get use(): HeldMemory {
    const parts = new Map([["registrations with the agent", this.#localBytes]]);
    for (const [table, bytes] of Object.entries(this.#state.held!.counts.bytes)) {
      const kind = KINDS.find(([pattern]) => pattern.test(table))?.[1] ?? "other records";
      parts.set(kind, (parts.get(kind) ?? 0) + bytes);
    }
    const Parts = Array.from(parts, ([Kind, Bytes]) => ({ Kind, Bytes })).filter(({ Bytes }) => Bytes > 0);
    return { Used: this.#used, Limit: this.limitBytes, Parts: Parts.sort((a, b) => b.Bytes - a.Bytes) };
  }

  /** False once new outputs of the agent's checks must be cut. The catalog may not have its copy of each yet. */
  get hasRoomForOutputs(): boolean {
    return Math.max(this.#used, 2 * this.#localBytes) < this.limitBytes * OUTPUTS_UNTIL;
  }

  /** Notes what the agent's own services and checks take, loaded or not. */
  setLocalBytes(bytes: number): void {
    this.#localBytes = bytes;
    this.replaced();
    this.changed();
  }

  replaced(): void {
    this.#state.held!.besideBytes = this.#localBytes;
  }

  /** A new status is never refused, so the tables can outgrow the memory while they are loaded. */
  changed(): void {
    this.#state.unloadIfOverfull();
    if (this.#hasWarned || this.#used < this.limitBytes * HELD_WARNING) return;
    this.#hasWarned = true;
    this.#host.log("warn", `The datacenter's memory is filling up: ${heldText(this.use)}. ${MAKE_ROOM}`);
  }

  /** @throws OperationalError `refused` if the command adds to memory that is full. */
  admit(command: Command): void {
    const written = writtenBy(command);
    if (written.length === 0) return;
    // Comparing with the present rows is needed only near the limit. A check also gets a copy of its service's tags.
    const atMost = written.length * written.reduce((sum, [, row]) => sum + rowBytes(row), 0);
    if (this.#used + atMost < this.limitBytes * HELD_WARNING) return;
    const sessionBytes = this.#state.held!.counts.bytes["sessions"] ?? 0;
    if (command.type === "session.create" && sessionBytes + atMost <= this.limitBytes * SESSION_ROOM) return;
    this.admitBytes(this.#state.growthOf(written), written.every(this.#isVital) ? RESERVE : 1);
  }

  /** @throws OperationalError `refused` if this many more bytes do not fit. */
  admitBytes(bytes: number, share = 1): void {
    if (bytes > 0 && this.#used + bytes > this.limitBytes * share) throw this.full("nothing was written");
  }

  /** The error that says what is full, and what to do. */
  full(outcome: string): OperationalError {
    const message = `The datacenter's memory is full, so ${outcome}: ${heldText(this.use)}. ${MAKE_ROOM}`;
    return new OperationalError("refused", message, { status: 507 });
  }

  /** Locks must go on working, and the agent has already acknowledged what it syncs to its own node. */
  readonly #isVital = ([table, row]: Written): boolean =>
    table === "sessions" || (row as { Node?: unknown }).Node === this.#host.nodeName;

  get #state(): StateStore {
    return this.#host.server.state;
  }

  get #used(): number {
    return this.#state.held!.bytes;
  }
}
