// Keeps the instance of a program under `run` at its agent: checks it, sends heartbeats, and takes it away again.
import type { CheckOutcome } from "../../check/alias.ts";
import { serviceMaintenanceId } from "../../types/maintenance.ts";
import { errorText } from "../../cli/error-text.ts";
import { atAgent } from "../../client/registration/at-agent.ts";
import type { RegisteredService, RegistrationTarget } from "../../client/registration/place.ts";
import { ANSWER_MS, RENEW_RETRY_MS, START_MS } from "../../client/retries-and-timeouts.ts";
import type { ClientError } from "../../client/transport.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import { isDiscovered, limited, mayPass, type Means, PAUSE_MS, untilCatalog } from "./catalog.ts";
import { durationText } from "./flags.ts";
import type { ProgramProbe } from "./probe.ts";

/** The TTL lasts for this many heartbeats. */
const BEATS_PER_TTL = 3;
const FORGET_MIN_MS = 60_000;
/** How long the look for another program on the port may delay the start. */
const OCCUPIED_MS = 500;
/** A program that cannot have its port has usually ended by then. */
const SHARED_PORT_MS = 5000;
/** A check that fails for this long after the start is worth a line. */
const QUIET_START_MS = 10_000;
/** Agents may keep an output for minutes while the status stays, so this one must remain true. */
const NOT_YET = 'The program has not passed its check yet. The log of "proconsul run" says why';

/** How a program is registered and checked. */
export interface PresenceOptions {
  readonly service: RegisteredService;
  /** Null if the program is healthy while it runs. */
  readonly probe: ProgramProbe | null;
  readonly intervalMs: number;
  readonly checkTimeoutMs: number;
  say(line: string): void;
}

/** The instance of one program. */
export class Presence {
  /** Whether callers may ever have been given the instance. */
  wasOffered = false;
  readonly #means: Means;
  readonly #options: PresenceOptions;
  readonly #mark: string;
  readonly #target: RegistrationTarget;
  #outcome: CheckOutcome = { status: "critical", output: NOT_YET };
  /** Aborts when the status changes, to send a heartbeat at once. */
  #news = new AbortController();
  #isPortShared = false;
  #hasLeft = false;
  /** What was last said about the instance. */
  #told = "";

  constructor(means: Means, options: PresenceOptions) {
    this.#means = means;
    this.#options = options;
    this.#mark = means.io.random(4).toHex();
    const ttlMs = BEATS_PER_TTL * options.intervalMs;
    const times = {
      TTL: durationText(ttlMs),
      DeregisterCriticalServiceAfter: durationText(Math.max(FORGET_MIN_MS, 10 * ttlMs)),
    };
    this.#target = atAgent(means.client.transport, options.service, this.#mark, times, [], true);
  }

  /** The instance's present ID. */
  get id(): string {
    return this.#target.id;
  }

  /** Registers the instance as critical, before the program starts. @throws ClientError if that can never work */
  async prepare(signal: AbortSignal): Promise<void> {
    const { probe, say } = this.#options;
    this.#isPortShared = probe !== null && (await probe(OCCUPIED_MS, signal)).status !== "critical";
    // Registering now would take the instance from a predecessor, for a program that may fail to listen.
    if (this.#isPortShared)
      return say(
        `another program already answers the check, so this one must first run for ${durationText(SHARED_PORT_MS)}`,
      );
    await this.#report(START_MS, signal).catch((error: ClientError) => {
      if (!signal.aborted && !mayPass(error) && error.status !== 409) throw error;
    });
  }

  /** Checks and reports until `signal` aborts. Never rejects. */
  async keep(signal: AbortSignal): Promise<void> {
    if (this.#isPortShared) await this.#means.io.sleep(SHARED_PORT_MS, signal);
    if (this.#isPortShared || this.#options.probe === null) await this.#check(signal);
    await Promise.all([this.#checks(signal), this.#beats(signal)]);
  }

  /** Deregisters it, unless a successor has its ID. Tries until `signal` aborts, and returns whether it has left. */
  async leave(signal: AbortSignal): Promise<boolean> {
    const { io } = this.#means;
    while (!this.#hasLeft && !signal.aborted)
      try {
        await limited(io, START_MS, signal, (inner) => this.#target.leave(inner));
        this.#hasLeft = true;
      } catch (error) {
        if (errorMeans(error, "not-registered")) this.#hasLeft = true;
        else if (mayPass(error)) await io.sleep(PAUSE_MS, signal);
        else break;
      }
    return this.#hasLeft;
  }

  /** Waits until the catalog no longer offers the instance. @throws ClientError, or the signal's reason */
  async untilGone(signal: AbortSignal): Promise<void> {
    await untilCatalog(this.#means, this.#options.service.Name, signal, ({ value }) =>
      value.filter(isDiscovered).every(({ Checks }) => !Checks.some(({ Notes }) => Notes.endsWith(this.#mark))),
    );
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { probe, checkTimeoutMs } = this.#options;
    const outcome = (await probe?.(checkTimeoutMs, signal)) ?? { status: "passing", output: "The program runs" };
    if (signal.aborted) return;
    const isNews = outcome.status !== this.#outcome.status;
    this.#outcome = outcome;
    if (isNews) this.#news.abort();
  }

  async #checks(signal: AbortSignal): Promise<void> {
    const { io } = this.#means;
    const { intervalMs } = this.#options;
    const startMs = io.now();
    while (!signal.aborted) {
      await this.#check(signal);
      const isStarting = !this.wasOffered && this.#outcome.status === "critical";
      await io.sleep(isStarting ? Math.min(intervalMs, PAUSE_MS + (io.now() - startMs) / 10) : intervalMs, signal);
    }
  }

  async #beats(signal: AbortSignal): Promise<void> {
    const { io } = this.#means;
    const { intervalMs } = this.#options;
    const startMs = io.now();
    while (!signal.aborted) {
      const sentAt = io.now();
      const news = (this.#news = new AbortController());
      const { status, output } = this.#outcome;
      let pauseMs = intervalMs;
      try {
        await this.#report(ANSWER_MS, signal);
        if (status === "passing") await this.#tellHealthy(signal);
        else if (this.wasOffered || this.#told !== "" || sentAt - startMs >= QUIET_START_MS)
          this.#tell(status, `${this.id} is ${status}: ${output}`);
      } catch (error) {
        if (signal.aborted) return;
        pauseMs = Math.min(intervalMs, RENEW_RETRY_MS);
        const why = (error as ClientError).status === 409 ? "another instance has its id" : errorText(error);
        this.#tell(mayPass(error) ? "outage" : "refusal", `cannot register ${this.id}, and will keep trying: ${why}`);
      }
      // A signal that is derived from a lasting one may never be collected, so each pause has its own listener.
      const stop = (): void => news.abort();
      signal.addEventListener("abort", stop);
      if (!signal.aborted) await io.sleep(Math.max(0, sentAt + pauseMs - io.now()), news.signal);
      signal.removeEventListener("abort", stop);
    }
  }

  async #report(limitMs: number, outer: AbortSignal): Promise<void> {
    const { status, output } = this.#outcome;
    await limited(this.#means.io, limitMs, outer, (signal) => {
      // A request whose reply is lost may have had its effect.
      this.wasOffered ||= status !== "critical";
      return this.#target.report(status, output, signal);
    });
  }

  async #tellHealthy(outer: AbortSignal): Promise<void> {
    if (this.#told === "passing") return;
    const { io, client } = this.#means;
    const { id } = this;
    const local = await limited(io, RENEW_RETRY_MS, outer, (signal) =>
      client.agent.serviceHealth(id, { signal }),
    ).catch(() => null);
    const isHeld = local?.Checks?.some(({ CheckID }) => CheckID === serviceMaintenanceId(id));
    const hint = isHeld ? `, but in maintenance. End that with: proconsul services drain -end -id=${id}` : "";
    this.#tell("passing", `${id} is registered as healthy${hint}`);
  }

  /** Says one line for each change. */
  #tell(state: string, line: string): void {
    if (state !== this.#told) this.#options.say(line);
    this.#told = state;
  }
}
