// A client agent's own certificate under auto_encrypt or auto_config. The agent watches the roots, and renews the
// certificate before it expires and after a rotation. A renewal is an ordinary request. If the servers no longer accept
// the certificate, the agent enrols again: it uses the call for agents that have none (enrolment-call.ts).
import type { Agent } from "../../agent/agent.ts";
import { serversOf } from "../../agent/pool/known-servers.ts";
import { decode, encode } from "../../codec/value.ts";
import type { AgentTls } from "../../platform.ts";
import { follow } from "../../rpc/reads/follow-query.ts";
import type { PeerClient } from "../../rpc/wire/peer-calls.ts";
import { askedBy, newRequest, onAbort, READ_NOW } from "../../rpc/request.ts";
import { ENROLL_PATH } from "../../rpc/seal/tls-policy.ts";
import { caSign, readRoots } from "./actions.ts";
import { certificateTime } from "./endpoints.ts";
import {
  agentSigningRequest,
  askInTurn,
  configuredServers,
  ENROLL_MS,
  enrolmentPauseMs,
  introduce,
} from "./enrolment-call.ts";
import type { Enrolment } from "./enrolment-server.ts";
import { withoutIssuers } from "./root-rotation.ts";
import { type CertificateWithKey, loadCertificate, saveCertificate } from "./saved-certificate.ts";
import { clockFloor, leafRenewalTime } from "./service-certificates.ts";
import type { Issued, SigningRequest } from "./signing-request.ts";

const WATCH_MS = 600_000;
/** The least time between two renewals. It prevents a busy loop if this agent's clock is far ahead. */
const RENEWAL_GAP_MS = 5000;
/**
 * After a root rotation, each agent renews at a random time, to avoid a burst of handshakes and the CA's rate limit.
 */
const SPREAD_MS = 10_000;
const SPREAD_MS_PER_MEMBER = 50;
const FAILURES_BEFORE_ENROLLING = 2;

/** The dependencies of `ClientCertificate`. */
export interface ClientCertificateOptions {
  readonly agent: Agent;
  readonly tls: AgentTls;
  readonly client: PeerClient;
  introToken(): string;
}

/** Keeps the platform supplied with a valid certificate and the current roots. */
export class ClientCertificate {
  readonly #options: ClientCertificateOptions;
  readonly #agent: Agent;
  readonly #configuredServers: () => Promise<string[]>;
  readonly #stopping = new AbortController();
  #held: CertificateWithKey | null = null;
  #renewAtMs = 0;
  /** If the clock goes back to before this time, the certificate is not valid yet, and is renewed. */
  #floorMs = 0;
  #hasLoadFailed = false;
  #isStarted = false;

  constructor(options: ClientCertificateOptions) {
    this.#options = options;
    this.#agent = options.agent;
    const { config, platform, log } = options.agent;
    this.#configuredServers = configuredServers(config, platform, log);
  }

  /** Uses the saved certificate, or tries once to get one. After a failure, `start` keeps trying. */
  async load(): Promise<void> {
    const { platform, config } = this.#agent;
    const saved = await loadCertificate(platform.blobs, config);
    try {
      if (saved === null || saved.held.notAfterMs <= platform.wall())
        return await this.#obtain((request) => this.#enrol(request));
      this.#use(saved.held);
      if (saved.isOutdated || platform.wall() < saved.held.notBeforeMs) this.#renewAtMs = 0;
    } catch (error) {
      this.#hasLoadFailed = true;
      this.#warn(error);
    }
  }

  start(): void {
    this.#isStarted = true;
    void this.#follow(this.#hasLoadFailed ? 1 : 0);
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #follow(failuresBefore: number): Promise<void> {
    const { timers, random } = this.#agent;
    const { signal } = this.#stopping;
    const pause = (failures: number): Promise<void> =>
      timers.sleep(failures === 0 ? 0 : enrolmentPauseMs(failures, random.float()), signal);
    await pause(failuresBefore);
    await follow({
      failures: failuresBefore,
      isOver: () => signal.aborted,
      read: (index, failures) => this.#step(index, failures),
      failed: (error, failures) => {
        this.#warn(error);
        return pause(failures);
      },
    });
  }

  /**
   * One round: enrols if necessary, waits for the roots to change, and renews if that is due. Returns the index of the
   * roots. An enrolment does not prove that ordinary calls work, so a read follows it.
   */
  async #step(since: number, failures: number): Promise<number> {
    const { platform, route, tokens } = this.#agent;
    // After repeated failures, alternate between renewing and enrolling. Enrolling alone is not enough, because the
    // intro token may have expired long ago.
    const mayBeRejected = failures > 0 && failures % FAILURES_BEFORE_ENROLLING === 0;
    if (this.#held === null || mayBeRejected) await this.#obtain((request) => this.#enrol(request));
    if (this.#held === null || this.#stopping.signal.aborted) return since;
    const index = await this.#watchRoots(this.#held, since, failures > 0);
    if (platform.wall() < this.#floorMs) this.#renewAtMs = 0;
    if (platform.wall() >= this.#renewAtMs)
      await this.#obtain(async (request) => route.act(newRequest(caSign, request, askedBy(tokens.agent))));
    return index;
  }

  /** Waits until the roots change or the renewal is due, and returns their index. */
  async #watchRoots({ rootId }: CertificateWithKey, since: number, isFailing: boolean): Promise<number> {
    const { platform, random, lan } = this.#agent;
    const waitMs = Math.max(1, Math.min(WATCH_MS, this.#renewAtMs - platform.wall()));
    const read = { ...READ_NOW, index: since, waitMs, onGone: onAbort(this.#stopping.signal) };
    const { index, shared } = await readRoots(this.#agent, askedBy(""), read);
    const { Roots, ActiveRootID } = shared.read.value;
    // Each TLS change makes the agent reconnect, so a cross-signed root is installed only with the next renewal.
    const isCrossSigned = Roots.some(({ Active, IntermediateCerts }) => Active && IntermediateCerts !== null);
    if (ActiveRootID === rootId || !isCrossSigned || isFailing)
      this.#options.tls.setRoots(Roots.map(({ RootCert }) => withoutIssuers(RootCert)));
    if (ActiveRootID === rootId) return index;
    const delayMs = RENEWAL_GAP_MS + random.float() * (SPREAD_MS + lan.pool.members.length * SPREAD_MS_PER_MEMBER);
    this.#renewAtMs = Math.min(this.#renewAtMs, platform.wall() + delayMs);
    return index;
  }

  async #enrol({ name: node, csr }: SigningRequest): Promise<Issued> {
    const { config, platform, tokens, lan } = this.#agent;
    // The pool has not started at the first attempt.
    const known = this.#isStarted ? serversOf(lan.pool.members, config.datacenter).map(({ address }) => address) : [];
    return askInTurn([...known, ...(await this.#configuredServers())], async (address) => {
      if (config.enrolment.mode === "auto_config") {
        const introduction = { jwt: this.#options.introToken(), node, csr, wantsSettings: false };
        return (await introduce(platform.peers, address, introduction)).issued;
      }
      const enrolment: Enrolment = { token: tokens.agent, node, csr };
      return decode(
        await this.#options.client.call({ id: "", address }, ENROLL_PATH, encode(enrolment), ENROLL_MS),
      ) as Issued;
    });
  }

  async #obtain(sign: (request: SigningRequest) => Promise<Issued>): Promise<void> {
    const { config, platform, log } = this.#agent;
    const { key, request } = await agentSigningRequest(config);
    const held = { ...(await sign(request)), key };
    if (this.#stopping.signal.aborted) return;
    this.#use(held);
    log.info(`${config.enrolment.mode}: received a certificate`, { expires: certificateTime(held.notAfterMs) });
    await saveCertificate(platform.blobs, config, held).catch((error: unknown) =>
      log.error("failed to save the agent's certificate", { error }),
    );
  }

  #use(held: CertificateWithKey): void {
    const { platform, random } = this.#agent;
    this.#options.tls.setCertificate(held.chain, held.key);
    this.#options.tls.setRoots(held.roots);
    this.#held = held;
    this.#renewAtMs = Math.max(leafRenewalTime(held, random), platform.wall() + RENEWAL_GAP_MS);
    this.#floorMs = clockFloor(held.notBeforeMs, platform.wall());
  }

  #warn(error: unknown): void {
    const { log, config } = this.#agent;
    if (!this.#stopping.signal.aborted)
      log.warn(`${config.enrolment.mode}: failed to update the agent's certificate, will retry`, { error });
  }
}
