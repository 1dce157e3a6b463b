// Answers stale reads close to the client. Each datacenter has one object per region, named `<datacenter>:r:<region>`.
// It only caches answers in memory (replica.ts), and fetches them again after it has been evicted.
import { Timers } from "../../../src/host/timers.ts";
import { answerDns, packetRequest } from "../dns.ts";
import { held } from "../worker/held-watches.ts";
import { DATACENTER_HEADER, DNS_PATH, REPLICA_HEADER } from "../object-protocol.ts";
import type { ObjectState, ObjectStub } from "../object-state.ts";
import { RegionReplica, type StaleAnswer } from "./replica.ts";
import { ReplicaDns } from "./replica-dns.ts";
import { openLink } from "./replica-link.ts";
import { type Environment, objectOf } from "../settings.ts";
import { addressOf } from "../datacenter/socket-request.ts";
import { staleQuestionOf } from "../worker/stale-reads.ts";

/** The class to bind as `REPLICA`. */
export class ReplicaObject {
  readonly #environment: Environment;
  readonly #region: string;
  readonly #timers: Timers;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #replica: RegionReplica | null = null;
  #dns: ReplicaDns | null = null;

  constructor({ id }: ObjectState, environment: Environment) {
    this.#environment = environment;
    this.#region = id.name?.split(":").at(-1) ?? "";
    this.#timers = new Timers({ now: () => Date.now(), wakeAt: (at) => this.#wakeAt(at) });
  }

  /** Answers a read that the Worker has authenticated. */
  async fetch(request: Request): Promise<Response> {
    const datacenter = request.headers.get(DATACENTER_HEADER) ?? "";
    const object = (): ObjectStub => objectOf(this.#environment, datacenter);
    const url = new URL(request.url);
    if (url.pathname === DNS_PATH) {
      const dns = this.#dnsOf(datacenter);
      const response = await answerDns((...asked) => dns.handle(...asked), request, addressOf(request));
      response.headers.set(REPLICA_HEADER, this.#region);
      return response;
    }
    const question = staleQuestionOf(url, datacenter);
    const answer = question === null ? null : await this.#of(datacenter).ask(question);
    return answer === null ? (held(request, request, object) ?? object().fetch(request)) : this.#response(answer);
  }

  #of(datacenter: string): RegionReplica {
    this.#replica ??= new RegionReplica({
      timers: this.#timers,
      now: () => Date.now(),
      open: (listener) =>
        openLink(objectOf(this.#environment, datacenter), { [DATACENTER_HEADER]: datacenter }, listener),
    });
    return this.#replica;
  }

  #dnsOf(datacenter: string): ReplicaDns {
    this.#dns ??= new ReplicaDns({
      environment: this.#environment,
      datacenter,
      read: async (path, maxStaleMs) => {
        const question = staleQuestionOf(new URL(path, "https://replica.internal"), datacenter);
        const answer = question && (await this.#of(datacenter).ask({ ...question, maxStaleMs }));
        return answer?.kept ?? null;
      },
      has: (kept) => this.#of(datacenter).has(kept),
      sendOn: async (packet) => {
        const request = packetRequest(packet, { [DATACENTER_HEADER]: datacenter });
        const response = await objectOf(this.#environment, datacenter).fetch(request);
        return new Uint8Array(await response.arrayBuffer());
      },
    });
    return this.#dns;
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
    if (at !== null) this.#timer = setTimeout(() => this.#timers.wake(), Math.max(0, at - Date.now()));
  }
}
