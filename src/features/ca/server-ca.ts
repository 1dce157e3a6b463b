// The certificate authority on a server. The leader creates it on first need, signs with it, and rotates and prunes its
// roots. Followers only fetch the secret that decrypts its key, so that they could take over. See
// docs/operating/certificates.md.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Agent } from "../../agent/agent.ts";
import { caSettings, type CaSettings, withGeneratedRoot } from "../../config/ca-settings.ts";
import type { Timer } from "../../host/timers.ts";
import { CA_TOPIC } from "../../state/tables/ca.ts";
import type { CaRecord } from "../../types/ca.ts";
import { OperationalError } from "../../types/error.ts";
import type { Unindexed, UserMap } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import { utf8, uuid } from "../../util/bytes.ts";
import { TokenBucket } from "../../util/token-bucket.ts";
import { requireAuthority, trustDomain, trustedRoots } from "./endpoints.ts";
import { type Authority, loadPki } from "./pki/index.ts";
import { newRoot, pruned, renewalTime, rotated, termsUntil, withoutIssuers } from "./root-rotation.ts";
import type { CaSecrets } from "./key-encryption-secrets.ts";
import { acceptedSubject, type Issued, type SigningRequest, spiffePath } from "./signing-request.ts";

/** A change of the configuration. */
export interface CaChange {
  readonly provider: string;
  readonly config: UserMap<unknown>;
  /** Replaces the root even if the settings do not call for it. */
  readonly rotate: boolean;
  /** Allows a rotation although the old key cannot be decrypted. */
  readonly force: boolean;
}

/**
 * The longest wait between two looks at the roots. Timers are monotonic, while certificates expire by the wall clock.
 */
const MAINTENANCE_MS_MAX = 3_600_000;
const RETRY_MS = 1000;
const RETRY_MS_MAX = 300_000;

const settingsOf = ({ Config }: CaRecord): CaSettings => caSettings("consul", Config);

/** The CA as one server sees it. Its requests run on the leader and do not check permissions. */
export class ServerCa {
  readonly #agent: Agent;
  readonly #secrets: CaSecrets;
  /** Changes run one at a time, because each reads the record before it waits for cryptography. */
  #changing: Promise<unknown> = Promise.resolve();
  #opened: { rootId: string; signer: Authority } | null = null;
  #limit: { perSecond: number; bucket: TokenBucket } | null = null;
  #firstDomain: { readonly cluster: string; readonly name: string } | null = null;
  #signing = 0;
  #timer: Timer | null = null;
  #failures = 0;
  #unsubscribe: (() => void) | null = null;

  constructor(agent: Agent, secrets: CaSecrets) {
    this.#agent = agent;
    this.#secrets = secrets;
  }

  start(): void {
    const { config, server } = this.#agent;
    if (!config.connect.enabled) return;
    const changed = (): void => {
      this.#trustRoots();
      this.#schedule(0);
    };
    const watch = server.watches.onTouch([CA_TOPIC], changed);
    const forget = server.onChange(changed);
    this.#unsubscribe = () => {
      watch.cancel();
      forget();
    };
    changed();
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    this.#agent.timers.cancel(this.#timer);
  }

  /** The CA, which is created if there is none yet. */
  async ensure(): Promise<CaRecord> {
    requireAuthority(this.#agent.config);
    return this.#record ?? this.#change(async (ca) => ca ?? this.#create(this.#firstSettings));
  }

  /** The stored configuration, or else the one that the CA will start with. */
  get configuration(): Pick<CaRecord, "Config" | "CreateIndex" | "ModifyIndex"> {
    requireAuthority(this.#agent.config);
    return this.#record ?? { Config: this.#firstSettings.shown, CreateIndex: 0, ModifyIndex: 0 };
  }

  /** The trust domain that a new CA gets, or "" if this server cannot tell yet. */
  get firstTrustDomain(): string {
    // The result is cached, because until there is a CA, every read of a discovery chain asks for it twice.
    const cluster = this.#agent.serverRole.forming.cluster.value;
    if (this.#firstDomain?.cluster !== cluster) {
      const id = this.#firstSettings.clusterId || this.#derivedId;
      this.#firstDomain = { cluster, name: id && trustDomain(id) };
    }
    return this.#firstDomain.name;
  }

  /** Stores new settings, and rotates the root if they describe a different root. */
  async configure({ provider, config, rotate, force }: CaChange): Promise<void> {
    requireAuthority(this.#agent.config);
    const settings = caSettings(provider, config);
    await this.#change(async (ca) => {
      if (ca === null) return this.#create(settings);
      if (settings.clusterId !== "" && settings.clusterId !== ca.ClusterID)
        throw new OperationalError("refused", "cluster_id cannot be changed");
      if (await describesNewRoot(ca, settings)) return this.#rotate(ca, settings, force);
      if (rotate) return this.#rotate(ca, withGeneratedRoot(settings), force);
      const Key =
        settings.privateKey === "" ? ca.Key : await this.#secrets.wrap(ca.Active.ID, settings.privateKey, ca.Key);
      return { ...ca, Key, Config: settings.shown, LongestLeafMs: Math.max(ca.LongestLeafMs, settings.leafTtlMs) };
    });
  }

  /** @throws OperationalError `invalid-request`, `rate-limited`, or `refused` if the key cannot be decrypted. */
  async sign(request: SigningRequest): Promise<Issued> {
    const { platform, config } = this.#agent;
    let ca = await this.ensure();
    // The root may be overdue for renewal if this server was asleep.
    if (renewalTime(ca.Active) <= platform.wall()) ca = await this.#maintain();
    const settings = settingsOf(ca);
    this.#admit(settings);
    this.#signing++;
    try {
      const { publicKey, dnsNames, ipAddresses } = await acceptedSubject(request, config);
      const uri = `spiffe://${trustDomain(ca.ClusterID)}${spiffePath(request, config.datacenter)}`;
      const terms = termsUntil(platform, Math.min(platform.wall() + settings.leafTtlMs, ca.Active.NotAfterMs));
      // The leaf has no common name, which some clients would take for a host name.
      const leaf = await (await this.#signer(ca)).issue(publicKey, { ...terms, uris: [uri], dnsNames, ipAddresses });
      const roots = trustedRoots(ca).map(({ Cert }) => withoutIssuers(Cert));
      const serial = terms.serial.toString(16).padStart(32, "0");
      return { ...terms, serial, chain: leaf + ca.Active.CrossSigned, uri, rootId: ca.Active.ID, roots };
    } finally {
      this.#signing--;
    }
  }

  get #firstSettings(): CaSettings {
    const { caProvider, caConfig } = this.#agent.config.connect;
    const settings = caSettings(caProvider, caConfig);
    return { ...settings, shown: settings.filled };
  }

  /** The cluster ID for a new CA. All servers derive the same one, so a read can name it without creating the CA. */
  get #derivedId(): string {
    const { config, serverRole } = this.#agent;
    return (
      serverRole.forming.cluster.value && uuid(sha256(utf8(`${config.datacenter} ${serverRole.forming.cluster.value}`)))
    );
  }

  get #record(): CaRecord | null {
    return this.#agent.server.state.ca().value;
  }

  /**
   * Makes TLS accept client agents whose certificates this CA signed. This runs while an entry is applied, so it
   * must not throw.
   */
  #trustRoots(): void {
    const { config, platform, log } = this.#agent;
    const ca = this.#record;
    if (!config.tls.allowsEnrolment) return;
    try {
      platform.tls?.setRoots(ca === null ? [] : trustedRoots(ca).map(({ Cert }) => withoutIssuers(Cert)));
    } catch (error) {
      log.error("failed to trust the CA's roots", { error });
    }
  }

  #admit({ signingsPerSecond: perSecond, signingsAtOnce }: CaSettings): void {
    const now = this.#agent.platform.now();
    if (this.#limit?.perSecond !== perSecond)
      this.#limit = { perSecond, bucket: new TokenBucket(perSecond, Math.max(1, perSecond), now) };
    if ((signingsAtOnce > 0 && this.#signing >= signingsAtOnce) || (perSecond > 0 && !this.#limit.bucket.take(now)))
      throw new OperationalError("rate-limited", "Rate limit reached, try again later");
  }

  async #signer(ca: CaRecord): Promise<Authority> {
    if (this.#opened?.rootId === ca.Active.ID) return this.#opened.signer;
    const signer = await (await loadPki()).openAuthority(ca.Active.Cert, await this.#secrets.unwrap(ca));
    this.#opened = { rootId: ca.Active.ID, signer };
    return signer;
  }

  #change(next: (ca: CaRecord | null) => Promise<Unindexed<CaRecord> | null>): Promise<CaRecord> {
    const { server, log } = this.#agent;
    const change = this.#changing.then(async () => {
      const before = this.#record;
      const authority = await next(before);
      const isStored =
        authority === before ||
        (authority !== null &&
          (await server.write({ type: "ca.set", authority, cas: before?.ModifyIndex ?? 0 })) === true);
      const after = this.#record;
      if (!isStored || after === null)
        throw new OperationalError("conflict", "the CA was changed by another request: try again");
      if (after.Active.ID !== before?.Active.ID) log.info("the CA has a new active root", { id: after.Active.ID });
      return after;
    });
    this.#changing = change.catch(() => {});
    return change;
  }

  async #create(settings: CaSettings): Promise<Unindexed<CaRecord>> {
    const { platform } = this.#agent;
    const ClusterID = settings.clusterId || this.#derivedId || uuid(platform.random(16));
    const { root, key } = await newRoot(platform, ClusterID, settings);
    const Key = await this.#secrets.wrap(root.ID, key, null);
    return { ClusterID, Config: settings.shown, Active: root, Key, LongestLeafMs: settings.leafTtlMs, Retired: [] };
  }

  async #rotate(ca: CaRecord, settings: CaSettings, force: boolean): Promise<CaRecord> {
    const { platform, log } = this.#agent;
    const signer = force ? await this.#signer(ca).catch(() => null) : await this.#signer(ca);
    const { root, key } = await newRoot(platform, ca.ClusterID, settings);
    const Key = await this.#secrets.wrap(root.ID, key, ca.Key);
    const roots = await rotated(platform, ca, root, signer);
    if (roots.Active.CrossSigned === "")
      log.warn("the old root cannot sign the new one: peers must fetch the roots to accept new certificates");
    return { ...ca, ...roots, Key, Config: settings.shown, LongestLeafMs: settings.leafTtlMs };
  }

  #maintain(): Promise<CaRecord> {
    return this.#change(async (stored) => {
      if (stored === null) return null;
      const wallMs = this.#agent.platform.wall();
      const ca = pruned(stored, wallMs);
      if (renewalTime(ca.Active) <= wallMs) return this.#rotate(ca, withGeneratedRoot(settingsOf(ca)), false);
      if (!this.#secrets.isOutdated(ca.Key)) return ca;
      return { ...ca, Key: await this.#secrets.wrap(ca.Active.ID, await this.#secrets.unwrap(ca), null) };
    });
  }

  #schedule(delayMs: number): void {
    const { timers } = this.#agent;
    timers.cancel(this.#timer);
    if (this.#unsubscribe !== null && this.#record !== null)
      this.#timer = timers.after(delayMs, () => void this.#runMaintenance());
  }

  async #runMaintenance(): Promise<void> {
    const { server, platform, log } = this.#agent;
    const timer = this.#timer;
    let delayMs = MAINTENANCE_MS_MAX;
    try {
      if (server.leading) {
        const { Active, Retired } = await this.#maintain();
        const dueMs = Math.min(renewalTime(Active), ...Retired.map(({ PruneAtMs }) => PruneAtMs));
        delayMs = Math.min(delayMs, dueMs - platform.wall());
      }
      if (this.#record !== null) await this.#secrets.obtain(this.#record.Key);
      this.#failures = 0;
    } catch (error) {
      // A single failure is normal while the group changes.
      if (this.#failures > 0) log.error("failed to maintain the service CA", { error });
      delayMs = backoffMs(this.#failures++, RETRY_MS, RETRY_MS_MAX);
    }
    if (timer === this.#timer) this.#schedule(delayMs);
  }
}

/** The API never shows `PrivateKey`, so settings without it keep the current key. */
async function describesNewRoot(ca: CaRecord, { rootCert, privateKey, keyKind }: CaSettings): Promise<boolean> {
  const pki = await loadPki();
  if (rootCert !== "" && pki.readCertificate(rootCert).fingerprint !== ca.Active.ID) return true;
  if (privateKey !== "") return (await pki.publicKeyOf(privateKey)) !== pki.readCertificate(ca.Active.Cert).publicKey;
  const before = settingsOf(ca).keyKind;
  return rootCert === "" && (keyKind.type !== before.type || keyKind.bits !== before.bits);
}
