// A datacenter as one Durable Object of the same name. It runs an ordinary agent as the only voter of its group, with
// the log and the store in SQLite. Cloudflare runs one instance at a time and holds back each reply until its writes
// are durable. The object sleeps between requests, and its alarm wakes it for scheduled work.
import { features } from "../../../src/features/all.ts";
import type { ContinuousBackup } from "../../../src/features/backup/server/continuous-backup.ts";
import { continuousBackups } from "../../../src/features/backup/status.ts";
import { TUNNEL_PATH } from "../../../src/features/invited-worker/invitation.ts";
import { type Reply, toResponse } from "../../../src/http/reply.ts";
import { type RunningAgent, startAgent } from "../../../src/running-agent.ts";
import { WebRequest } from "../../../src/http/web-request.ts";
import { codeHeader } from "../../../src/types/error.ts";
import { uuid } from "../../../src/util/bytes.ts";
import { givenToken, TOKEN_HEADER, unmarked } from "../acl-mismatch.ts";
import { readReports } from "../checker/checker-protocol.ts";
import { answerDns } from "../dns-over-https.ts";
import { startedByAlarm, startRefusal } from "../failed-start.ts";
import { memoryOf } from "../memory.ts";
import { CHECKER_HEADER, DATACENTER_HEADER, DNS_PATH, isCallPath } from "../object-protocol.ts";
import type { AlarmInfo, ObjectSocket, ObjectState, SqlStorage } from "../object-state.ts";
import { invitationOf } from "../own-invitation.ts";
import { ObjectPlatform } from "../platform.ts";
import { DatacenterQuotas, MESSAGE_REQUESTS } from "../quota/datacenter-quotas.ts";
import { isStayAwake } from "../quota/guarded-storage.ts";
import { secretRefusal } from "../replaced-secret.ts";
import { weakSecretsOf } from "../weak-secrets.ts";
import { checkerRegionsOf, type Environment } from "../worker-variables.ts";
import { createTables, readMeta, writeMeta } from "../storage/schema.ts";
import { withTextHeaders } from "../text-headers.ts";
import { configOf, sizeNote } from "./agent-settings.ts";
import { answerClaim, ownDatacenter } from "./jurisdiction-claim.ts";
import { withKeptInvitation } from "./kept-invitation.ts";
import { answerNewName } from "./known-names.ts";
import { hubOf } from "./spoke-sockets.ts";
import { ManagementToken } from "./management-token.ts";
import { serveCall } from "./datacenter-calls.ts";
import { withinMemory } from "./plain-requests.ts";
import { replicaSockets, resetReplicas } from "./replica-sockets.ts";
import { framed } from "./framed-streams.ts";
import { lacksRequiredToken, TOKENLESS_PATHS } from "./required-token.ts";
import { PURPOSES } from "./socket-kinds.ts";
import { addressOf } from "./socket-request.ts";
import { ObjectSockets, type SocketPurpose } from "./sockets.ts";
import { TokenDns } from "./dns-per-token.ts";
import { answerTunnelRequest } from "./tunnel-sockets.ts";

/** The timer stays armed this long after the last request, since work may continue after the reply. */
const IDLE_MS = 1000;
/** Time limit for one alarm. Cloudflare kills the handler after 15 minutes. */
const ALARM_MS_MAX = 5 * 60_000;
const TOKEN_REQUIRED =
  "ACL not found: this Worker has remote_datacenters or an invitation, so every request needs a valid token\n";

type Chunk = Uint8Array<ArrayBuffer>;

/** A request whose reply is never compressed here. The edge compresses it for clients that accept that. */
class ObjectRequest extends WebRequest {
  override header(name: string): string | null {
    if (name === "x-consul-token") return decodeURIComponent(super.header(TOKEN_HEADER) ?? "") || null;
    return name === "accept-encoding" ? null : super.header(name);
  }
}

/** The class to bind as `DATACENTER`. */
export class DatacenterObject {
  readonly #state: ObjectState;
  readonly #environment: Environment;
  readonly #sockets: ObjectSockets;
  readonly #quotas: DatacenterQuotas;
  #platform: ObjectPlatform | null = null;
  #starting: Promise<RunningAgent> | null = null;
  /** Null while ACLs are off. */
  #acl: { readonly management: ManagementToken; readonly dns: TokenDns } | null = null;
  #backup: ContinuousBackup | null = null;
  /** Set while the alarm's handler runs. */
  #ringing: AlarmInfo | null = null;
  #inFlight = 0;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  /** Must stay cheap: it runs on every wake-up, before the first request. */
  constructor(state: ObjectState, environment: Environment, purposes: readonly SocketPurpose[] = PURPOSES) {
    this.#state = state;
    this.#environment = environment;
    this.#sockets = new ObjectSockets(state, purposes);
    this.#quotas = new DatacenterQuotas(state, environment.DATACENTER, () => this.#inFlight);
  }

  /** Handles a request from the Worker. */
  async fetch(request: Request): Promise<Response> {
    if (isStayAwake(request)) return this.#quotas.stayAwake();
    const { sql } = this.#quotas.storage;
    const claimed = answerClaim(request, sql) ?? answerNewName(request, sql);
    if (claimed !== null) return claimed;
    this.#enter(1);
    let isStreamed = false;
    try {
      const running = await this.#started(request.headers.get(DATACENTER_HEADER)).catch(startRefusal);
      if (running instanceof Response) return running;
      const answer = await this.#answer(running, request);
      // The request may have restored a backup, or made this datacenter the primary.
      if (this.#acl !== null) await this.#acl.management.update()?.catch(startRefusal);
      if (answer instanceof Response) return answer;
      if (!(answer.body instanceof ReadableStream)) return toResponse(answer);
      isStreamed = true;
      return framed(request, toResponse({ ...answer, body: this.#untilRead(answer.body, request.signal) }));
    } finally {
      if (!isStreamed) this.#exit();
    }
  }

  /** Runs the timers that are due. Cloudflare may call this late, early, or twice for one alarm. */
  async alarm(info: AlarmInfo = {}): Promise<void> {
    this.#ringing = info;
    this.#platform?.alarmRang(info);
    this.#enter(1);
    try {
      const running = await startedByAlarm(this.#quotas, () => this.#started(null));
      if (running === null) return;
      const { agent } = running;
      try {
        this.#platform?.alarmRang(info);
        await this.#platform?.untilAlarmIsDue();
        agent.wake();
        // A timer may have found that the checks are due, and they must run within this alarm.
        await agent.local.onDemand?.loading?.then(() => agent.wake());
        // A sweep of keys and a round of checks share one alarm.
        agent.timers.setAlarm();
        await this.#platform?.untilTwinIsDue()?.then(() => agent.wake());
        await this.#platform?.calls.untilQuiet(ALARM_MS_MAX);
        await this.#backup?.drain(ALARM_MS_MAX);
      } finally {
        this.#platform?.alarmEnded();
        agent.timers.setAlarm();
      }
    } finally {
      this.#ringing = null;
      this.#exit();
    }
  }

  /** Handles a message on a socket accepted by this instance or an earlier one. */
  async webSocketMessage(socket: ObjectSocket, data: string | ArrayBuffer): Promise<void> {
    await this.#heard((running) => this.#sockets.message(socket, data, running), MESSAGE_REQUESTS);
  }

  /** The other end of a socket has closed it. */
  async webSocketClose(socket: ObjectSocket, code: number, reason: string): Promise<void> {
    await this.#heard((running) => this.#sockets.closed(socket, code, reason, running));
  }

  /** A socket was lost. */
  async webSocketError(socket: ObjectSocket, error: unknown): Promise<void> {
    await this.#heard((running) => this.#sockets.closed(socket, 1006, String(error), running));
  }

  /** Handles an event of a socket, starting the agent first if needed. It is billed as `requests` requests. */
  async #heard(tell: (running: RunningAgent) => Promise<void>, requests = 0): Promise<void> {
    this.#enter(requests);
    try {
      const running = await this.#started(null);
      await this.#acl?.management.update();
      await tell(running);
    } finally {
      this.#exit();
    }
  }

  async #answer(running: RunningAgent, sent: Request): Promise<Response | Reply> {
    if (sent.headers.has(CHECKER_HEADER)) return this.#take(running, sent);
    const acl = this.#acl;
    const request = unmarked(sent, acl !== null);
    if (request instanceof Response) return request;
    const { pathname } = new URL(request.url);
    const from = addressOf(request);
    const token = givenToken(request);
    if (acl !== null) {
      // Until this object has the secret PROCONSUL_TOKEN, anyone could bootstrap its ACLs. During a deployment, a newer
      // Worker may already have the secret and so pass on every request.
      if (!this.#environment.PROCONSUL_TOKEN && request.headers.has("cf-ray"))
        return new Response("The object has no secret yet: retry after the deployment\n", { status: 503 });
      const failure = secretRefusal(request, this.#environment) ?? (await acl.management.update()?.catch(startRefusal));
      if (failure instanceof Response) return failure;
      const isExempt = isCallPath(pathname) || TOKENLESS_PATHS.includes(pathname);
      if (!isExempt && (await lacksRequiredToken(running.agent, token)))
        return new Response(TOKEN_REQUIRED, { status: 403, headers: codeHeader("permission-denied/token-unknown") });
      if (pathname === DNS_PATH && token !== "") return acl.dns.answer(request, token, from);
    }
    const refusal =
      pathname === TUNNEL_PATH ? await answerTunnelRequest(request, this.#environment, running.agent) : null;
    if (refusal !== null) return refusal;
    const opened = await this.#sockets.open(request, pathname, running);
    if (opened !== null) return opened;
    if (isCallPath(pathname)) return serveCall(running.gateway, request, pathname, from);
    if (pathname === DNS_PATH) return answerDns(running.dns, request, from);
    return withinMemory(running.agent, this.#sockets.memory, request, () =>
      running.handle(new ObjectRequest(request, () => from)),
    );
  }

  /** Handles a report of changed results from a checker: an object that runs health checks in another region. */
  async #take({ agent }: RunningAgent, request: Request): Promise<Response> {
    const { region, reports } = await readReports(request);
    await agent.local.load();
    return Response.json(agent.local.checks.report(region, reports));
  }

  /** Returns the agent, starting it if needed. Concurrent callers share one start. */
  #started(datacenter: string | null): Promise<RunningAgent> {
    this.#starting ??= this.#start(datacenter).catch((error: unknown) => {
      // Let the next caller retry.
      this.#starting = null;
      throw error;
    });
    return this.#starting;
  }

  async #start(asked: string | null): Promise<RunningAgent> {
    const { storage } = this.#quotas;
    createTables(storage.sql);
    let running: RunningAgent | null = null;
    const datacenter = await ownDatacenter(this.#state, storage.sql, this.#environment, asked);
    const { DATACENTER, CHECKER } = this.#environment;
    const regions = checkerRegionsOf(this.#environment);
    const platform = new ObjectPlatform({
      storage,
      objects: DATACENTER,
      checkers: CHECKER === undefined ? null : { objects: CHECKER, datacenter, regions },
      anchor: hubOf(this.#sockets),
      wake: () => running?.wake(),
      busyChanged: () => this.#checkIdle(),
    });
    await platform.readAlarm();
    if (this.#ringing !== null) platform.alarmRang(this.#ringing);
    const joined = withKeptInvitation(this.#environment, storage.sql, datacenter);
    const settings = configOf(joined, datacenter);
    platform.logLevel = settings.logLevel;
    platform.hasAcls = settings.acl.enabled;
    platform.memory = memoryOf(this.#environment);
    const Replicas = this.#environment.REPLICA_REGIONS?.match(/[^\s,]+/g)?.length;
    platform.usage = () => ({ ...this.#quotas.report(), ...(Replicas && { Replicas }) });
    platform.weakSecrets = weakSecretsOf(this.#environment);
    platform.openArchive = async (backup) =>
      (await import("./backup-archive.ts")).bucketArchive(this.#environment, backup, platform.calls.checks);
    const note = sizeNote(this.#environment);
    if (note !== "") console.log(`[WARN] ${note}: a deployment may fail`);
    const nodeId = settings.nodeId || kept(storage.sql, "node-id", () => uuid(platform.random(16)));
    const config = { ...settings, nodeId };
    const stopped = (): void => this.#quotas.abort();
    const invitation = invitationOf(joined, settings.acl.enabled);
    const means = { sockets: this.#sockets, calls: platform.calls, sql: storage.sql };
    const own = invitation === null ? [] : [(await import("./tunnels.ts")).tunnelling({ ...means, invitation })];
    running = withTextHeaders(
      await startAgent({ config, platform, stopped }, { pools: null, features: [...features, ...own], isLean: true }),
    );
    this.#platform = platform;
    this.#quotas.isStarted = true;
    this.#backup = continuousBackups.get(running.agent) ?? null;
    // Run any timer that fired while the agent was starting.
    running.wake();
    await this.#resume(running, joined).catch((error: unknown) => {
      // There must not be a second agent in this instance.
      this.#state.abort(String(error));
      throw error;
    });
    return running;
  }

  /**
   * Resumes the sockets that stayed open while the object slept, after any previous PROCONSUL_TOKEN has been revoked.
   */
  async #resume(running: RunningAgent, joined: Environment): Promise<void> {
    const { agent } = running;
    if (agent.gate.isOn) {
      this.#acl = { management: new ManagementToken(agent, joined), dns: new TokenDns(agent) };
      // Replicas hold answers for the agent's default and DNS tokens.
      agent.tokens.onChange(() => resetReplicas(this.#sockets.of(replicaSockets.name)));
      await this.#acl.management.update();
    }
    await this.#sockets.woken(running);
  }

  /** Marks the start of an event, which is billed as this many requests, and resumes the timer. */
  #enter(requests: number): void {
    this.#quotas.entered(requests);
    this.#inFlight += 1;
    clearTimeout(this.#idleTimer);
    this.#platform?.resume();
    this.#platform?.calls.renew();
  }

  #exit(): void {
    this.#inFlight -= 1;
    this.#quotas.exited();
    this.#checkIdle();
  }

  /** Lets the object sleep soon if no request or outgoing call is in flight. */
  #checkIdle(): void {
    clearTimeout(this.#idleTimer);
    const platform = this.#platform;
    if (this.#inFlight > 0 || platform === null || platform.calls.busy) return;
    this.#idleTimer = setTimeout(() => {
      this.#backup?.flush();
      // A socket's answer is made in turns, after the event that asked for it has ended.
      if (this.#backup?.isBusy === true || platform.isDue) return this.#checkIdle();
      platform.pause();
      this.#quotas.paused();
    }, IDLE_MS);
  }

  /** Counts the request as in flight until its reply body has ended, failed or been given up. */
  #untilRead(body: ReadableStream<Chunk>, signal: AbortSignal): ReadableStream<Chunk> {
    const { readable, writable } = new TransformStream<Chunk, Chunk>();
    const end = (): void => this.#exit();
    body.pipeTo(writable, { signal }).then(end, end);
    return readable;
  }
}

/** Returns a permanent meta value, creating it on first use. */
function kept(sql: SqlStorage, name: string, make: () => string): string {
  const before = readMeta(sql, name);
  if (typeof before === "string") return before;
  const made = make();
  writeMeta(sql, name, made);
  return made;
}
