// Keeps the instance of a program under `run` at its agent: checks it, sends heartbeats, and takes it away again.
import { errorText } from "../../cli/error-text.ts";
import type { RegisteredService } from "../../client/registration/place.ts";
import { ANSWER_MS, RENEW_RETRY_MS, START_MS } from "../../client/retries-and-timeouts.ts";
import type { ClientError } from "../../client/transport.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import { askAll, healthHeaders, requireFixedAgents } from "./agents.ts";
import { limited, mayPass, type Means, PAUSE_MS } from "./catalog.ts";
import { durationText, endDrainCommand } from "./flags.ts";
import { ProgramInstance } from "./instance.ts";
import type { ProgramOutcome, ProgramProbe } from "./probe.ts";

/** The TTL lasts for this many heartbeats. */
const BEATS_PER_TTL = 3;
/** How long the look for another program on the port may delay the start. */
const OCCUPIED_MS = 500;
/** How long registering waits if the port was taken. A program that cannot listen has usually ended by then. */
const SHARED_PORT_MS = 5000;
/** The time limit of the test for a load balancer in front of the agents, once the program runs. */
const LATE_TRIAL_MS = 60_000;
/** A check that fails for this long after the start is worth a line. */
const QUIET_START_MS = 10_000;
/**
 * The first output of the check. An agent delays syncing a new output while the status stays the same, so this text
 * must remain true meanwhile.
 */
const NOT_YET = 'The program has not passed its check yet. The log of "proconsul run" says why';
const RUNS: ProgramOutcome = { status: "passing", output: "The program runs" };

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
  readonly #instance: ProgramInstance;
  #outcome: ProgramOutcome = { status: "critical", output: NOT_YET };
  /** Aborts when the status changes, to send a heartbeat at once. */
  #news = new AbortController();
  #isPortShared = false;
  /** The test for a load balancer in front of the agents has been made. */
  #areAgentsTried = false;
  #hasLeft = false;
  /** What was last said about the instance. */
  #told = "";
  /** The last report whose output the agent synced to the catalog at once, and its time. */
  #stated: { isAdvice: boolean; atMs: number };

  constructor(means: Means, options: PresenceOptions) {
    this.#means = means;
    this.#options = options;
    this.#stated = { isAdvice: false, atMs: means.io.now() };
    this.#instance = new ProgramInstance(means, options.service, BEATS_PER_TTL * options.intervalMs);
  }

  /** The instance's present ID. */
  get id(): string {
    return this.#instance.id;
  }

  /** Registers the instance as critical, before the program starts. @throws if that can never work */
  async prepare(signal: AbortSignal): Promise<void> {
    const { probe, service, say } = this.#options;
    const isHeard = await limited(this.#means.io, START_MS, signal, (outer) =>
      askAll(this.#means, outer, (agent, inner) => healthHeaders(agent, "name", service.Name, inner)),
    ).then(
      () => true,
      (error: unknown) => !signal.aborted && !mayPass(error),
    );
    if (isHeard) this.#areAgentsTried = await requireFixedAgents(this.#means, "name", service.Name, ANSWER_MS);
    this.#isPortShared = probe !== null && (await probe(OCCUPIED_MS, signal)).status !== "critical";
    // Registering now would take the instance from a predecessor, for a program that may fail to listen.
    if (this.#isPortShared)
      return say(
        `another program already answers the check, so this one must first run for ${durationText(SHARED_PORT_MS)}`,
      );
    // No agent has answered, so start the program without waiting a second time. The heartbeats register it later.
    if (!isHeard) return;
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

  /** Takes it out of discovery. Tries until `signal` aborts, and returns whether that has worked. */
  leave(signal: AbortSignal): Promise<boolean> {
    return this.#finish(signal, (inner) => this.#instance.leave(inner));
  }

  /** Like `leave`, but it stays as critical. `cause` completes "The program …". */
  fail(cause: string, signal: AbortSignal): Promise<boolean> {
    return this.#finish(signal, (inner) => this.#instance.fail(`The program ${cause}`, inner));
  }

  /** Waits until the catalog no longer offers the instance. @throws ClientError, or the signal's reason */
  untilGone(signal: AbortSignal): Promise<void> {
    return this.#instance.untilGone(signal);
  }

  async #finish(signal: AbortSignal, step: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    const { io } = this.#means;
    while (!this.#hasLeft && !signal.aborted)
      try {
        await limited(io, START_MS, signal, step);
        this.#hasLeft = true;
      } catch (error) {
        if (errorMeans(error, "not-registered")) this.#hasLeft = true;
        else if (mayPass(error)) await io.sleep(PAUSE_MS, signal);
        else break;
      }
    return this.#hasLeft;
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { probe, checkTimeoutMs } = this.#options;
    const outcome = (await probe?.(checkTimeoutMs, signal, (inner) => this.#instance.nodeAddress(inner))) ?? RUNS;
    if (signal.aborted) return;
    const isNews = outcome.status !== this.#outcome.status || outcome.isAdvice !== this.#outcome.isAdvice;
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
      const { status, output, isAdvice } = this.#outcome;
      let pauseMs = intervalMs;
      try {
        await this.#report(ANSWER_MS, signal);
        if (this.#told === "outage" || !this.#areAgentsTried) void this.#tellOfChangingAgents();
        if (status === "passing") await this.#tellHealthy(signal);
        else if (isAdvice) this.#tell("advice", `${this.id} is ${status}: ${output}`);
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
      if (!signal.aborted) await this.#instance.pause(Math.max(0, sentAt + pauseMs - io.now()), news.signal);
      signal.removeEventListener("abort", stop);
    }
  }

  async #report(limitMs: number, outer: AbortSignal): Promise<void> {
    const { io } = this.#means;
    const outcome = this.#outcome;
    await limited(io, limitMs, outer, async (signal) => {
      // A request whose reply is lost may have had its effect.
      this.wasOffered ||= outcome.status !== "critical";
      await this.#instance.report(outcome, signal);
      const { status, isAdvice = false } = outcome;
      const stated = this.#stated;
      const isOld = io.now() - stated.atMs >= this.#instance.forgetMs / 2;
      const isDue = status === "critical" && (isOld || isAdvice !== stated.isAdvice);
      if (isDue) await this.#instance.restate(outcome, signal);
      if (isDue || status !== "critical") this.#stated = { isAdvice, atMs: io.now() };
    });
  }

  /** Warns if an address leads to different agents. The program runs already, so it is too late to refuse. */
  async #tellOfChangingAgents(): Promise<void> {
    const { service, say } = this.#options;
    this.#areAgentsTried = true;
    await requireFixedAgents(this.#means, "name", service.Name, LATE_TRIAL_MS).catch(({ message }: Error) =>
      say(message),
    );
  }

  async #tellHealthy(outer: AbortSignal): Promise<void> {
    if (this.#told === "passing") return;
    const { id } = this;
    const isHeld = await limited(this.#means.io, RENEW_RETRY_MS, outer, (signal) =>
      this.#instance.isInMaintenance(signal),
    ).catch(() => false);
    const hint = isHeld ? `, but in maintenance. End that with: ${endDrainCommand(id)}` : "";
    this.#tell("passing", `${id} is registered as healthy${hint}`);
  }

  /** Says one line for each change. */
  #tell(state: string, line: string): void {
    if (state !== this.#told) this.#options.say(line);
    this.#told = state;
  }
}
