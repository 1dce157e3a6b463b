// The attempts of one call, in a client with `addresses`. After a failure it tries the next address. After a silence it
// does so too, but lets the first attempt run on.
//
// A write is in doubt while an attempt runs, and after one that may have written. One rule keeps it from happening
// twice: while in doubt, the call sends only the same idempotency key, and believes only the store's answer for that
// key.
import { withWait } from "../budget/queued-request.ts";
import { isStream } from "../call-fetch.ts";
import { type Clock, either, isEdgeRuntime, type Sleep, startTimer, TimeoutError } from "../clock.ts";
import { codeOf } from "../outage.ts";
import type { Carried, Ready, Received } from "../received.ts";
import {
  ANSWER_MS,
  HEDGE_BYTES_PER_MS,
  HEDGE_MS,
  KEYLESS_MS,
  MISDIRECTED_MAX,
  PAUSE_MS,
  SPARE_ATTEMPTS,
} from "../retries-and-timeouts.ts";
import { takesLong, TIMER_MAX_MS, waitMsOf } from "../silence.ts";
import type { ClientRequest } from "../transport.ts";
import type { Address, AddressList } from "./address-list.ts";
import { movable, sweep } from "./connections.ts";
import type { EdgeWindow } from "./edge-window.ts";
import type { RetryBudget } from "./retry-budget.ts";
import { type Slot, type Slots, strictUrl } from "./slots.ts";
import { type RequestKind, judgeError, judgeReply, type AttemptVerdict, VERDICT_HEADER } from "./verdict.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM, MISDIRECTED } from "../../types/cluster-pin.ts";

/** What a call sends, and how. */
export interface Plan {
  readonly list: AddressList;
  readonly slots: Slots;
  readonly budget: RetryBudget;
  /** Set at the edge, for a call that needs the leader. */
  readonly window: EdgeWindow | undefined;
  readonly clock: Clock;
  /** Undefined for real time. */
  readonly sleep: Sleep | undefined;
  readonly request: ClientRequest;
  readonly ready: Ready;
  /** The path and query below "/v1/". */
  readonly target: string;
  readonly datacenter: string;
  readonly form: RequestKind;
  /** The address, if the call is about one agent. */
  readonly only: Address | undefined;
  /** How long it may go on through failures. */
  readonly retryForMs: number;
  /** True for the client's own work, which reports an outage and tries again by itself. */
  readonly isBackground: boolean;
}

interface Attempt {
  readonly address: Address;
  readonly form: RequestKind;
  readonly cluster: string;
  readonly sentAt: number;
  readonly isRepeat: boolean;
  readonly over: AbortController;
  stopFollowing?: () => void;
  hasReply?: boolean;
}

/** In the choice of an address, an attempt that is still silent weighs this many failed ones more. */
const SILENT_WEIGHT = 2;

/** Cloudflare's limit on the replies that one request waits for. It queues further calls without a word. */
const WORKER_CONNECTIONS = 6;

const UNPIN = 'restart the app if that address is right, or else remove it from addresses and run "proconsul doctor"';

/** Starts at once. It has one timer, for its next attempt. The limit on silence ends it from outside. */
export class FailoverCall implements Carried {
  readonly reply: Promise<Received>;
  address: string | undefined;
  readonly #plan: Plan;
  readonly #running = new Set<Attempt>();
  /** The address of each attempt so far. */
  #tried: Address[] = [];
  /** When a blocking query's wait ends. */
  readonly #waitEndsAt: number | undefined;
  #leaveWindow: (() => void) | undefined;
  #form: RequestKind;
  #slot: Slot | undefined;
  #cluster = "";
  #restarts = 0;
  /** The last failure that may have written. */
  #doubt: AttemptVerdict | undefined;
  /** The last refusal by another cluster. It tells more than a dead address does. */
  #foreign: AttemptVerdict | undefined;
  /** How often it has been repeated at once at an address that refused it, and since when it has been refused. */
  #misdirected = 0;
  #refusedSince: number | undefined;
  /** The last address that refused its key while it was in doubt. */
  #keyless: Address | undefined;
  /** The number of consecutive failures of a kind that waiting would not mend. */
  #lasting = 0;
  #failingSince: number | undefined;
  /** A later attempt would not end in time. */
  #lastStartAt = Infinity;
  #sweeps: AbortController | undefined;
  #stopTimer: (() => void) | undefined;
  #settle!: (result: Partial<AttemptVerdict>) => void;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#form = plan.form;
    const waitMs = plan.request.method === "GET" && waitMsOf(plan.target);
    if (waitMs) this.#waitEndsAt = plan.clock.now() + waitMs;
    else this.#failingSince = plan.clock.now();
    this.reply = new Promise((resolve, reject) => {
      this.#settle = ({ reply, error }) => (reply ? resolve(reply) : reject(error as Error));
    });
    plan.ready.init.signal.addEventListener("abort", this.#abort);
    plan.budget.earn();
    if (waitMs || this.#mayBegin()) this.#send(this.#next());
    else this.#pause(heldBack());
  }

  get isInDoubt(): boolean {
    return this.#form !== "read" && (!!this.#doubt || this.#running.size > 0);
  }

  readonly #abort = (): void => {
    const error: unknown = this.#plan.ready.init.signal.reason;
    if (this.isInDoubt) this.#doubt = { kind: "down", mayHaveWritten: true, error };
    this.#end({ error });
  };

  #mayBegin(): boolean {
    const { window, clock } = this.#plan;
    this.#leaveWindow = window?.enter(clock.now());
    return !window || !!this.#leaveWindow;
  }

  /** The address that this call has tried least, and among equals the first from the current one on. */
  #next(): Address {
    const { list, only } = this.#plan;
    if (only || !this.#tried.length) return only ?? list.current();
    const weight = (address: Address): number =>
      this.#tried.filter((each) => each === address).length +
      SILENT_WEIGHT * [...this.#running].filter((each) => each.address === address).length;
    return list.from(list.current()).reduce((best, each) => (weight(each) < weight(best) ? each : best));
  }

  #send(address: Address): void {
    const { list, clock, sleep, request, ready, datacenter, only } = this.#plan;
    const sentAt = clock.now();
    let form = this.#form;
    if (!this.isInDoubt) {
      // Another cluster would not know the key of a write that is in doubt.
      this.#cluster = "";
      if (form === "keyed" && !address.takesKeys(datacenter, sentAt)) form = "plain";
    }
    const cluster = (this.#cluster ||= list.cluster);
    const attempt: Attempt = {
      address,
      form,
      cluster,
      sentAt,
      isRepeat: this.#tried.length > 0,
      over: new AbortController(),
    };
    const waitMs = Math.max(0, (this.#waitEndsAt ?? sentAt) - sentAt);
    const url = this.#urlOf(attempt, waitMs);
    this.#running.add(attempt);
    this.#tried.push(address);
    address.peak = Math.max(address.peak, ++address.inFlight);

    const isSlow = takesLong(request.method, request.path) || isStream(request.body);
    if (!waitMs && !isSlow) address.owesSince ??= sentAt;
    if (waitMs && !only) attempt.stopFollowing = list.onLeft(address, sleep, () => this.#move(attempt));
    const expect = (extraMs: number): void => {
      if (form !== "plain" && !isSlow && this.#running.has(attempt))
        this.#hedgeAfter(extraMs + HEDGE_MS * 2 ** Math.max(0, this.#running.size - 2));
    };
    this.#stopTimer?.();
    expect((waitMs * 17) / 16 + (Object(request.body).length ?? 0) / HEDGE_BYTES_PER_MS);
    const onProgress = (): void => {
      address.owesSince = undefined;
      attempt.hasReply = true;
      // A second download would take half of a thin link, so one that has begun gets longer.
      expect(2 * HEDGE_MS);
    };

    // The caller's signal must still end a stream after this call has returned it.
    const signal = ready.mayStream ? either(attempt.over.signal, ready.init.signal) : attempt.over.signal;
    void ready
      .send(url, { ...ready.init, signal }, onProgress)
      .then((reply) => this.#judge(attempt, reply))
      .catch((error: unknown) => judgeError(error, url))
      .then((verdict) => this.#forget(attempt) && this.#decide(attempt, { ...verdict, address: address.url }));
  }

  #urlOf({ address, form, cluster }: Attempt, waitMs: number): string {
    let { target } = this.#plan;
    if (this.#waitEndsAt && this.#failingSince !== undefined) target = withWait(target, waitMs);
    target += `${target.includes("?") ? "&" : "?"}${CLUSTER_PARAM}=${encodeURIComponent(cluster)}`;
    if (form !== "keyed") return `${address.url}/v1/${target}`;
    return strictUrl(address.url, target, (this.#slot ??= this.#plan.slots.take()));
  }

  #judge({ address, form, sentAt }: Attempt, reply: Received): AttemptVerdict {
    const { method, path, outcomes } = this.#plan.request;
    const { response, text } = reply;
    reply.address = address.url;
    this.#plan.list.replied(address, response);
    this.#plan.slots.learn(response, this.#plan.clock.now() - sentAt);
    return judgeReply(reply, form, address.isForeign(`${method} ${path}`, response, text?.trim()), outcomes);
  }

  #decide(attempt: Attempt, verdict: AttemptVerdict): void {
    const { list, ready, only } = this.#plan;
    const { address, form } = attempt;
    const { kind, reply } = verdict;
    const isClean = !this.isInDoubt;
    if (kind === "final" || (kind === "answer" && isClean)) return this.#answer(attempt, reply!);
    if (isClean && (kind === "keyless" || kind === "expired")) return this.#startAgain(address, verdict);
    if (kind === "expired") return this.#expire(attempt);

    const isSpent = isStream(ready.init.body);
    if (reply?.response.headers?.get(CLUSTER_HEADER) !== list.cluster) list.missed();
    if (verdict.isMisdirected && this.#passOver(attempt, verdict, isSpent)) return this.#send(address);
    if (!only && (kind === "down" || !reply)) list.failed(address);
    if (reply && reply.text === undefined) reply.response.body?.cancel?.().catch(() => {});
    if (form !== "read" && verdict.mayHaveWritten) this.#doubt = kind === "answer" ? unconfirmed() : verdict;
    if (isSpent || (form === "plain" && this.#doubt)) this.#end(verdict);
    else this.#repeat(attempt, verdict);
  }

  /** After a refusal by an agent outside the call's cluster. Returns true to repeat it there at once, and for free. */
  #passOver({ address, cluster }: Attempt, verdict: AttemptVerdict, isSpent: boolean): boolean {
    const { list, clock, only } = this.#plan;
    const reply = verdict.reply!;
    this.#refusedSince ??= clock.now();
    const hasInsisted = this.#misdirected >= MISDIRECTED_MAX;
    if (reply.response.status === MISDIRECTED) {
      reply.text = `${address.url} belongs to another cluster than the one that this process reached first: ${UNPIN}`;
      this.#foreign = verdict;
      if ((hasInsisted || isSpent) && cluster === list.cluster) list.follow(address, this.#refusedSince, hasInsisted);
    }
    const hasMoved = cluster !== list.cluster;
    const isLast = !!only || this.#tried.includes(this.#next());
    if (isSpent || !(hasMoved ? !this.isInDoubt : isLast && !hasInsisted)) return false;
    this.#misdirected = hasMoved ? 0 : this.#misdirected + 1;
    this.#tried.splice(this.#tried.lastIndexOf(address), 1);
    return true;
  }

  /** Every attempt has provably done nothing, so the write may take another key, or none. */
  #startAgain(address: Address, { kind, reply }: AttemptVerdict): void {
    const { clock, datacenter } = this.#plan;
    const { headers } = reply!.response;
    if (kind === "expired") {
      this.#slot = undefined;
      if (this.#restarts++ >= SPARE_ATTEMPTS) this.#form = "plain";
    } else if (headers?.get(VERDICT_HEADER) === "full") this.#form = "plain";
    else address.keylessUntil.set(datacenter, clock.now() + KEYLESS_MS);
    this.#lasting = 0;
    this.#tried.splice(this.#tried.lastIndexOf(address), 1);
    this.#send(address);
  }

  /**
   * The store has refused the write's start time, which is sent with its key, as too far from its own clock. A write in
   * doubt must keep that time, so every address would refuse it.
   */
  #expire(attempt: Attempt): void {
    const { slots, clock } = this.#plan;
    const fail = (): void => {
      this.#doubt = { kind: "expired", mayHaveWritten: true, error: slots.expiredError() };
      this.#end(this.#doubt);
    };
    if (this.#doubt) fail();
    // On a slow link the attempts that still run are refused too, and then the write can start again.
    else this.#after(clock.now() - attempt.sentAt + ANSWER_MS, fail);
  }

  /** Plans the attempt after a failed one, or gives up. */
  #repeat({ address, sentAt, cluster }: Attempt, verdict: AttemptVerdict): void {
    const { list, clock, retryForMs } = this.#plan;
    const nowMs = clock.now();
    const tookMs = nowMs - sentAt;
    // The time for which a blocking query was held is no failure.
    if (this.#waitEndsAt && tookMs > retryForMs) this.#failingSince = nowMs;
    // Agents wait for a leader before they report none. A timeout would hide that, and leave a write unknown.
    const neededMs = verdict.reply && !this.#waitEndsAt ? tookMs + HEDGE_MS / 2 : 0;
    this.#lastStartAt = (this.#failingSince ??= nowMs) + retryForMs - neededMs;
    // A write in doubt cannot follow the client to another cluster.
    const isDown = verdict.kind === "down" && !(verdict.isMisdirected && cluster !== list.cluster);
    const response = verdict.reply?.response;
    if (verdict.kind === "keyless") this.#keyless = address;
    // An address that is down would refuse the key too, unless it is known to be Proconsul beside Consul.
    const isVain = this.#keyless && (this.#keyless.cluster || !address.cluster) && !(response && codeOf(response));
    const mayPass = isDown ? !isVain : this.#doubt && response?.status === 429;
    this.#lasting = mayPass ? 0 : this.#lasting + 1;
    // All addresses share a quota, and it lasts for hours.
    if (response && codeOf(response) === "rate-limited/quota") return this.#giveUp(verdict);

    const next = this.#next();
    const isNew = !this.#tried.includes(next);
    if (this.#isHopeless(isNew) || (nowMs > this.#lastStartAt && this.#tried.length > 1)) return this.#giveUp(verdict);
    // A refused connection, or another cluster's refusal, has cost the servers nothing.
    const isFree = verdict.isMisdirected || (!verdict.reply && !verdict.mayHaveWritten);
    if (isNew && (isFree || this.#spend())) this.#send(next);
    else this.#pause(verdict);
  }

  /** Pays for a repeat. Following other calls away from a dead address is free: it only moves the load. */
  #spend(): boolean {
    const { list, budget, clock, only } = this.#plan;
    const first = this.#tried[0]!;
    const isOnlySlow = this.#running.size > 0 && first.owesSince === undefined;
    return (!only && this.#tried.length === 1 && !isOnlySlow && list.hasLeft(first)) || budget.spend(clock.now());
  }

  #isHopeless(hasUntried: boolean): boolean {
    const { list, only, isBackground } = this.#plan;
    const { length } = list.all;
    if (this.#doubt) return this.#lasting >= length + SPARE_ATTEMPTS;
    // A refusal counts once no attempt runs. On a slow link, further ones would put that off for ever.
    if (this.isInDoubt) return this.#lasting > 0 && !hasUntried;
    return !!only || this.#lasting >= length || (isBackground && this.#tried.length >= length + SPARE_ATTEMPTS);
  }

  #pause(verdict: AttemptVerdict, leastMs = 0): void {
    const { list, budget, clock, retryForMs, isBackground } = this.#plan;
    const doubledMs = PAUSE_MS * 2 ** Math.max(0, this.#tried.length - list.all.length);
    const fullMs = Math.max(leastMs, Math.min(doubledMs, HEDGE_MS));
    if (clock.now() + fullMs >= this.#lastStartAt) return this.#giveUp(verdict);
    this.#after(this.#jittered(fullMs), () => {
      if (this.#tried.length ? this.#spend() : this.#mayBegin()) return this.#send(this.#next());
      // In a long outage, a busy app's calls must not pile up. But an unknown outcome is worse than a wait.
      if (this.isInDoubt || !(isBackground || budget.outageMs(clock.now()) > retryForMs))
        this.#pause(verdict, Math.min(2 * fullMs, HEDGE_MS));
      else this.#giveUp(verdict);
    });
  }

  /** Starts no further attempt, but waits for those that run. */
  #giveUp(verdict: AttemptVerdict): void {
    this.#stopTimer?.();
    if (!this.#running.size) this.#end(this.#doubt ?? (verdict.reply ? verdict : (this.#foreign ?? verdict)));
  }

  /** Starts another attempt after a silence, and lets the others run on. */
  #hedgeAfter(ms: number, pauseMs = PAUSE_MS): void {
    const { ready, clock } = this.#plan;
    this.#after(ms, () => {
      if (!this.#waitEndsAt && clock.now() > this.#lastStartAt) return;
      if (!this.#spend()) return this.#hedgeAfter(this.#jittered(pauseMs), Math.min(2 * pauseMs, HEDGE_MS));
      const address = this.#next();
      this.#failingSince ??= clock.now();
      sweep(address, ready, clock, (this.#sweeps ??= new AbortController()).signal);
      if (isEdgeRuntime()) this.#makeRoom();
      this.#send(address);
    });
  }

  /** Gives up a silent attempt if the next would wait behind it. One at the last address runs on, for a slow link. */
  #makeRoom(): void {
    const { all } = this.#plan.list;
    const [attempt] = this.#running;
    // This also counts the attempts of other requests, since nothing tells them apart.
    const inFlight = all.reduce((sum, each) => sum + each.inFlight, 0);
    if (!attempt || attempt.hasReply || inFlight < WORKER_CONNECTIONS) return;
    if (this.#tried.length >= Math.max(2, all.length)) return;
    if (attempt.form !== "read") {
      const { url, repliedAt, cluster } = attempt.address;
      // An address that names no cluster is Consul. It takes no keys, so no repeat could tell whether this attempt has
      // written.
      if (repliedAt && !cluster) return;
      this.#doubt = { kind: "down", mayHaveWritten: true, error: new TimeoutError("no answer"), address: url };
    }
    this.#abandon(attempt);
  }

  /**
   * Restarts a blocking query at another address once other calls have left its own. It is meant to be silent, so it
   * cannot notice a dead address by itself.
   */
  #move(attempt: Attempt): void {
    this.#abandon(attempt);
    this.#tried = [];
    this.#failingSince = this.#plan.clock.now();
    this.#send(this.#next());
  }

  #answer({ address, isRepeat }: Attempt, reply: Received): void {
    const { list, budget, clock, sleep, request, only } = this.#plan;
    const { response, text } = reply;
    budget.answered(clock.now(), isRepeat);
    if (!only && text === undefined && request.path.startsWith("watch"))
      reply.response = movable(response, (move) => list.onLeft(address, sleep, move));
    this.#end({ reply });
    if (!only) list.answered(address, this.#tried);
  }

  #jittered(ms: number): number {
    return ms * (0.5 + 0.5 * this.#plan.clock.random());
  }

  #after(ms: number, task: () => void): void {
    this.#stopTimer?.();
    this.#stopTimer = startTimer(this.#plan.sleep, Math.min(Math.ceil(ms), TIMER_MAX_MS), task);
  }

  /** Returns false if the attempt was given up already. */
  #forget(attempt: Attempt): boolean {
    if (!this.#running.delete(attempt)) return false;
    attempt.address.inFlight--;
    attempt.stopFollowing?.();
    return true;
  }

  /** Aborts an attempt. That closes its connection, so there is one fewer for `sweep` to check. */
  #abandon(attempt: Attempt): void {
    if (this.#forget(attempt)) attempt.address.peak--;
    attempt.over.abort();
  }

  #end(result: Partial<AttemptVerdict>): void {
    const [silent] = this.#running;
    this.address = result.address ?? (silent?.address ?? this.#tried.at(-1))?.url;
    this.#stopTimer?.();
    this.#plan.ready.init.signal.removeEventListener("abort", this.#abort);
    for (const attempt of this.#running) this.#abandon(attempt);
    this.#sweeps?.abort();
    this.#leaveWindow?.();
    if (this.#slot) this.#plan.slots.release(this.#slot);
    this.#settle(result);
  }
}

const heldBack = (): AttemptVerdict => ({
  kind: "down",
  mayHaveWritten: false,
  error: new TimeoutError("no answer to earlier calls, so it was not sent"),
});

/** Stands for a reply that reads like the call's result, but speaks only of one attempt. */
const unconfirmed = (): AttemptVerdict => ({
  kind: "odd",
  mayHaveWritten: true,
  error: new Error("the reply to a repeat lacks X-Proconsul-Idempotency: check that no proxy removes it"),
});
