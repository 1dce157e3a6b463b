// Answers stale reads close to the client. Each datacenter has one object per region, named `<datacenter>:r:<region>`.
// It only caches answers in memory (replica.ts), and fetches them again after it has been evicted.
import { Timers } from "../../../src/host/timers.ts";
import { answerDns, DNS_SERVICES_MAX, packetRequest } from "../dns-over-https.ts";
import { secretRefusal } from "../replaced-secret.ts";
import { heldWatch } from "../worker/held-watches.ts";
import { DATACENTER_HEADER, DNS_PATH, REPLICA_HEADER } from "../object-protocol.ts";
import type { ObjectState, ObjectStub } from "../object-state.ts";
import { RegionReplica, type StaleAnswer } from "./replica.ts";
import { ReplicaDns } from "./replica-dns.ts";
import { openLink, SILENT_MS } from "./replica-link.ts";
import { type Environment, objectOf } from "../worker-variables.ts";
import { addressOf } from "../datacenter/socket-request.ts";
import { isStaleBatch, staleQuestionOf } from "../worker/stale-reads.ts";
import { BATCH_READS_MAX, batchAnswers } from "../../../src/http/routes/batch-answers.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM } from "../../../src/types/cluster-pin.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { TwoGenerationCache } from "../../../src/util/two-generation-cache.ts";
import { givenToken, TOKEN_HEADER, unmarked, withAclMark } from "../acl-mismatch.ts";
import { configOf } from "../datacenter/agent-settings.ts";

/** The class to bind as `REPLICA`. */
export class ReplicaObject {
  readonly #environment: Environment;
  readonly #region: string;
  readonly #timers: Timers;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #replica: RegionReplica | null = null;
  #config: AgentConfig | null = null;
  /** By token, because a DNS service caches whole replies. */
  readonly #dns = new TwoGenerationCache<string, ReplicaDns>(DNS_SERVICES_MAX);

  constructor({ id }: ObjectState, environment: Environment) {
    this.#environment = environment;
    this.#region = id.name?.split(":").at(-1) ?? "";
    this.#timers = new Timers({ now: () => Date.now(), wakeAt: (at) => this.#wakeAt(at) });
  }

  /** Answers a read from the Worker. If this throws, the Worker asks the datacenter object. */
  async fetch(sent: Request): Promise<Response> {
    const config = (this.#config ??= configOf(this.#environment, sent.headers.get(DATACENTER_HEADER) ?? ""));
    const request = unmarked(sent, config.acl.enabled);
    if (request instanceof Response) return request;
    const refusal = secretRefusal(request, this.#environment);
    if (refusal !== null) return refusal;
    const token = givenToken(request);
    const url = new URL(request.url);
    if (url.pathname === DNS_PATH) {
      const dns = this.#dns.get(token) ?? this.#createDns(config, token);
      const response = await answerDns((...asked) => dns.handle(...asked), request, addressOf(request));
      response.headers.set(REPLICA_HEADER, this.#region);
      return response;
    }
    const reads = isStaleBatch(url, config.datacenter) ? url.searchParams.getAll("read") : [];
    // The datacenter refuses a batch of the wrong size.
    if (reads.length === 0 || reads.length > BATCH_READS_MAX) return this.#read(config, request);
    return this.#batch(config, request, url);
  }

  /**
   * Answers a batch of reads. A client may name the cluster ID that it expects. A replica knows that ID only from its
   * answers, so it passes the parameter on with each read.
   */
  async #batch(config: AgentConfig, request: Request, url: URL): Promise<Response> {
    const named = url.searchParams.get(CLUSTER_PARAM);
    const pin = named === null ? "" : `&${CLUSTER_PARAM}=${encodeURIComponent(named)}`;
    let cluster = "";
    const answers = await batchAnswers(
      (name) => url.searchParams.getAll(name),
      async (target) => {
        const { status, headers, body } = await this.#read(config, new Request(url.origin + target + pin, request));
        cluster ||= headers.get(CLUSTER_HEADER) ?? "";
        return { status, headers: [...headers].flat(), body };
      },
    );
    if (named && cluster && named !== cluster) return this.#object(config).fetch(request);
    return Response.json(answers, {
      headers: { [REPLICA_HEADER]: this.#region, ...(cluster && { [CLUSTER_HEADER]: cluster }) },
    });
  }

  async #read(config: AgentConfig, request: Request): Promise<Response> {
    const object = (): ObjectStub => this.#object(config);
    const question = staleQuestionOf(new URL(request.url), config.datacenter);
    const answer = question === null ? null : await this.#of(config).ask(question, givenToken(request));
    return answer === null ? (heldWatch(request, request, object) ?? object().fetch(request)) : this.#response(answer);
  }

  #object({ datacenter, acl }: AgentConfig): ObjectStub {
    return withAclMark(objectOf(this.#environment, datacenter), acl.enabled);
  }

  #of(config: AgentConfig): RegionReplica {
    const { datacenter, acl } = config;
    this.#replica ??= new RegionReplica({
      timers: this.#timers,
      now: () => Date.now(),
      ageMaxMs: acl.enabled ? Math.max(SILENT_MS, acl.tokenTtlMs) : Infinity,
      open: (listener) => openLink(this.#object(config), { [DATACENTER_HEADER]: datacenter }, listener),
    });
    return this.#replica;
  }

  #createDns(config: AgentConfig, token: string): ReplicaDns {
    const { datacenter, acl } = config;
    const dns = new ReplicaDns({
      config,
      datacenter,
      read: async (path, maxStaleMs) => {
        const question = staleQuestionOf(new URL(path, "https://replica.internal"), datacenter);
        const given = acl.enabled && token === "" ? null : token;
        const answer = question && (await this.#of(config).ask({ ...question, maxStaleMs }, given));
        return answer?.kept ?? null;
      },
      has: (kept) => this.#of(config).has(kept),
      sendOn: async (packet) => {
        const headers = { [DATACENTER_HEADER]: datacenter, [TOKEN_HEADER]: encodeURIComponent(token) };
        const response = await this.#object(config).fetch(packetRequest(packet, headers));
        return response.ok ? new Uint8Array(await response.arrayBuffer()) : new Response(response.body, response);
      },
    });
    this.#dns.set(token, dns);
    return dns;
  }

  #response({ kept: { Status, Headers, body }, ageMs, isLinked }: StaleAnswer): Response {
    const headers: [string, string][] = [[REPLICA_HEADER, this.#region]];
    for (let at = 0; at < Headers.length; at += 2) {
      const name = Headers[at] as string;
      const value = Headers[at + 1] as string;
      if (name === "X-Consul-Lastcontact") headers.push([name, String(ageMs)]);
      else headers.push([name, name === "X-Consul-Knownleader" ? String(isLinked) : value]);
    }
    return new Response(body, { status: Status, headers });
  }

  #wakeAt(at: number | null): void {
    clearTimeout(this.#timer);
    if (at !== null) this.#timer = setTimeout(() => this.#timers.wake(), Math.max(0, Math.ceil(at - Date.now())));
  }
}
