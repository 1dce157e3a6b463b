// The certificates that an agent holds for services. Keys are generated here and kept in memory only. No timer renews a
// certificate: a request that finds it due does, with that request's token. So an idle agent does no work.
//
// https://developer.hashicorp.com/consul/api-docs/agent/connect#service-leaf-certificate
import type { Agent } from "../../agent/agent.ts";
import { type Answer, ANY_AGE, type QueryOptions } from "../../rpc/answer.ts";
import { askedBy, newRequest, type Origin, READ_NOW } from "../../rpc/request.ts";
import type { CaRoots, LeafCertificate } from "../../types/ca.ts";
import { OperationalError } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import { quote } from "../../util/quote.ts";
import type { Random } from "../../util/random.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import { caSign, readRoots } from "./actions.ts";
import { certificateTime } from "./endpoints.ts";
import { checkHolder, type Issued, newSigningRequest, type SigningRequest } from "./signing-request.ts";

const CACHED_MAX = 4096;
const RETRY_MS = 5000;
const RATE_LIMIT_RETRIES = 8;
/** A clock that goes back by less is only being adjusted. */
const CLOCK_STEP_MS = 60_000;

interface Entry {
  readonly leaf: LeafCertificate;
  readonly rootId: string;
  readonly notAfterMs: number;
  /** The index of the roots that this certificate was last checked against. */
  rootsIndex: number;
  renewAtMs: number;
  /** If the clock goes back to before this time, the certificate is not valid yet, and is renewed. */
  floorMs: number;
}

/** The cache of one agent. The caller must have checked the token's right to the service. */
export class ServiceCertificates {
  readonly #agent: Agent;
  readonly #entries = new TwoGenerationCache<string, Entry>(CACHED_MAX);
  readonly #renewals = new Map<string, Promise<Entry>>();

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** Returns a valid certificate. Waits for the next one if the client already has it. */
  async get(
    service: string,
    origin: Origin,
    read: QueryOptions,
  ): Promise<{ leaf: LeafCertificate; isCached: boolean }> {
    const { platform, datacenter } = this.#agent;
    // This agent has checked the token against its own datacenter's rules only.
    if ((origin.datacenter || datacenter) !== datacenter)
      throw new OperationalError(
        "invalid-request",
        `this agent only has certificates of datacenter ${quote(datacenter)}`,
      );
    checkHolder({ kind: "service", name: service });
    const cached = this.#entries.get(service);
    const until = platform.now() + read.waitMs;
    let isGone = false;
    const forget = read.onGone?.(() => void (isGone = true));
    try {
      for (;;) {
        const entry = await this.#current(service, origin);
        const leftMs = until - platform.now();
        if (entry.leaf.ModifyIndex !== read.index || leftMs <= 0 || isGone)
          return { leaf: entry.leaf, isCached: entry === cached };
        const waitMs = Math.max(1, Math.min(leftMs, entry.renewAtMs - platform.wall()));
        await this.#roots({ ...read, index: entry.rootsIndex, waitMs }).catch(() =>
          this.#agent.timers.sleep(Math.min(waitMs, RETRY_MS)),
        );
      }
    } finally {
      forget?.();
    }
  }

  /** Renews the certificate if it is due. If that fails, the old one is served for as long as it is valid. */
  async #current(service: string, origin: Origin): Promise<Entry> {
    const { platform, random, log } = this.#agent;
    const roots = await this.#roots(READ_NOW).catch((error: unknown) => {
      if (this.#entries.get(service) === undefined) throw error;
      return null;
    });
    const entry = this.#entries.get(service);
    if (entry !== undefined && roots !== null && roots.index !== entry.rootsIndex) {
      entry.rootsIndex = roots.index;
      if (roots.shared.read.value.ActiveRootID !== entry.rootId) entry.renewAtMs = 0;
    }
    if (entry !== undefined && platform.wall() >= entry.floorMs && platform.wall() < entry.renewAtMs) return entry;
    const renewal = this.#renewals.getOrInsertComputed(service, () =>
      this.#renew(service, origin, roots?.index ?? 1).finally(() => this.#renewals.delete(service)),
    );
    return renewal.catch((error: unknown) => {
      if (entry === undefined || entry.notAfterMs <= platform.wall()) throw error;
      log.warn("failed to renew a service's certificate", { service, error });
      entry.renewAtMs = Math.min(entry.notAfterMs, platform.wall() + RETRY_MS * (1 + 5 * random.float()));
      // If only this agent's clock is wrong, others still accept the certificate.
      entry.floorMs = clockFloor(entry.floorMs, platform.wall());
      return entry;
    });
  }

  async #renew(service: string, origin: Origin, rootsIndex: number): Promise<Entry> {
    const { platform, random, datacenter } = this.#agent;
    const { key, request } = await newSigningRequest({ kind: "service", name: service }, datacenter);
    const issued = await this.#sign(request, origin);
    // Signing writes nothing to the log, so the time serves as the index. It keeps rising across restarts.
    const index = Math.max(Math.floor(platform.wall()), (this.#entries.get(service)?.leaf.ModifyIndex ?? 0) + 1);
    const leaf: LeafCertificate = {
      SerialNumber: issued.serial.replaceAll(/..(?!$)/g, "$&:"),
      CertPEM: issued.chain,
      PrivateKeyPEM: key,
      Service: service,
      ServiceURI: issued.uri,
      ValidAfter: certificateTime(issued.notBeforeMs),
      ValidBefore: certificateTime(issued.notAfterMs),
      CreateIndex: index,
      ModifyIndex: index,
    };
    // The minimum prevents a busy loop if this agent's clock is far ahead.
    const renewAtMs = Math.max(leafRenewalTime(issued, random), platform.wall() + RETRY_MS);
    const floorMs = clockFloor(issued.notBeforeMs, platform.wall());
    const entry = { leaf, rootId: issued.rootId, notAfterMs: issued.notAfterMs, rootsIndex, renewAtMs, floorMs };
    this.#entries.set(service, entry);
    return entry;
  }

  async #sign(request: SigningRequest, origin: Origin): Promise<Issued> {
    const { route, random } = this.#agent;
    for (let attempt = 0; ; attempt++) {
      try {
        return await route.act(newRequest(caSign, request, origin));
      } catch (error) {
        const isLimited = error instanceof OperationalError && error.code === "rate-limited";
        if (!isLimited || attempt >= RATE_LIMIT_RETRIES) throw error;
      }
      await this.#agent.timers.sleep(backoffMs(attempt, 100) * random.float());
    }
  }

  /** The roots are public, so all requests share one cached answer. */
  #roots(read: QueryOptions): Promise<Answer<CaRoots>> {
    return readRoots(this.#agent, askedBy(""), { ...read, consistency: "default", cache: ANY_AGE });
  }
}

/**
 * A certificate is renewed if the clock goes back to before this time, because it is then not yet valid. The time lies
 * before `nowMs`, so that an agent whose clock is behind the CA's does not renew again and again.
 */
export const clockFloor = (notBeforeMs: number, nowMs: number): number => Math.min(notBeforeMs, nowMs - CLOCK_STEP_MS);

/** When to renew: after 60 to 90 percent of the lifetime, so that agents do not all ask at once. */
export const leafRenewalTime = ({ notBeforeMs, notAfterMs }: Issued, random: Random): number =>
  notBeforeMs + (notAfterMs - notBeforeMs) * (0.6 + 0.3 * random.float());
