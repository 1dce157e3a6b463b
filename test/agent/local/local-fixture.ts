// Helpers for testing the agent's local state: definitions in API format, virtual time and a recording logger.
import type { LocalChange, LocalState } from "../../../src/agent/local/local-state.ts";
import {
  type LocalCheckRegistration,
  checkRegistration,
  type LocalServiceRegistration,
  serviceRegistration,
  type DefinitionSource,
} from "../../../src/agent/local/registration.ts";
import type { Logger } from "../../../src/agent/telemetry/logger.ts";
import { decodeCheckDefinition } from "../../../src/config/definitions/check-definition.ts";
import { decodeServiceDefinition } from "../../../src/config/definitions/service-definition.ts";
import { Timers } from "../../../src/host/timers.ts";

/** Builds a service from a `/v1/agent/service/register` body. */
export function service(
  body: Record<string, unknown>,
  source: DefinitionSource = "remote",
  replace = false,
): LocalServiceRegistration {
  return serviceRegistration(decodeServiceDefinition(body, { source: "http" }), source, "", replace);
}

/** Builds a check from a `/v1/agent/check/register` body. */
export function check(body: Record<string, unknown>): LocalCheckRegistration {
  return checkRegistration(decodeCheckDefinition(body, { source: "http" }));
}

/** Records each later change to `local` as one line. */
export function changesOf(local: LocalState): string[] {
  const lines: string[] = [];
  local.subscribe((change) => lines.push(shown(change)));
  return lines;
}

function shown(change: LocalChange): string {
  if (change.type === "check-status") {
    const { Status, Output } = change.record.check;
    return `${change.type} ${change.id} ${Status} ${JSON.stringify(Output)} ${change.sync}${change.statusChanged ? " changed" : ""}`;
  }
  return `${change.type} ${change.id}${change.persist ? " persist" : ""}`;
}

/** A logger that records each event as a line with its level, message and fields. */
export function recordingLogger(): { logger: Logger; lines: string[] } {
  const lines: string[] = [];
  const take =
    (level: string) =>
    (message: string, fields?: Record<string, unknown>): void => {
      const shown = Object.entries(fields ?? {}).map(
        ([name, value]) => ` ${name}=${value instanceof Error ? value.message : String(value)}`,
      );
      lines.push(`${level} ${message}${shown.join("")}`);
    };
  const [trace, debug, info, warn, error] = ["trace", "debug", "info", "warn", "error"].map(take);
  return { logger: { trace, debug, info, warn, error } as Logger, lines };
}

/** A manual clock and its timers. */
export class VirtualTime {
  readonly timers: Timers;
  #now = 0;
  #wakeAt: number | null = null;

  constructor() {
    this.timers = new Timers(this);
  }

  now(): number {
    return this.#now;
  }

  wakeAt(at: number | null): void {
    this.#wakeAt = at;
  }

  /**
   * Lets time pass while the agent does not run. As in a real event loop, its timer then fires before anything else.
   */
  async stall(ms: number): Promise<void> {
    this.#now += ms;
    await this.advance(0);
  }

  /** Advances time. The work that each timer starts settles before the next one fires. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await settle();
    while (this.#wakeAt !== null && this.#wakeAt <= end) {
      this.#now = Math.max(this.#now, this.#wakeAt);
      this.#wakeAt = null;
      this.timers.wake();
      await settle();
    }
    this.#now = end;
  }
}

/** Lets pending promise chains finish. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await Promise.resolve();
}
