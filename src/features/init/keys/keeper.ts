// Keeps an agent at the latest rotation: saves it, puts it into effect, and fetches one that the agent has missed.
import type { Agent } from "../../../agent/agent.ts";
import type { Part } from "../../../agent/agent-part.ts";
import type { LockOutFacts } from "../../../doctor/facts.ts";
import type { Timer } from "../../../host/timers.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { OperationalError } from "../../../types/error.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { text as textOf, utf8 } from "../../../util/bytes.ts";
import { record, text } from "../../../util/shape-check.ts";
import { loadPki } from "../../ca/pki/index.ts";
import type { SignedCertificate } from "./agent-ca.ts";
import { FILES, parseOwn, readOwn } from "../init-files.ts";
import { openTokens } from "../tokens/machine-tokens.ts";
import { askProgress, askRotation, type MachineClaim, machineKeyDigest } from "./catch-up-calls.ts";
import { type Follower, followers, type RotationNotice } from "./followers.ts";
import {
  hasDropped,
  identityOf,
  isAfter,
  keysOf,
  type Listed,
  MACHINE_KEY_TAG,
  overtaken,
  PHASE,
  type RotationProgress,
  progressForm,
  progressOf,
  type Rotation,
  rotationForm,
  trustOf,
  whyClosed,
  withRoster,
} from "./rotation.ts";

const FIRST_LOOK_MS = 1000;
/** The longest pause while the agent is cut off or a rotation is under way, and while only some servers are missing. */
const IN_NEED_MS = 15_000;
const AT_EASE_MS = 600_000;
const START_DELAY_MS = 2000;
const ASKED_MAX = 32;

/** Where a server and a client agent differ. */
export interface RotationRole {
  /** The addresses of all servers that it has known. */
  servers(): Promise<readonly string[]>;
  /** Those that it knows before it has joined. */
  saved(): readonly string[];
  /** The certificate of the CA before the first rotation. */
  authority(): string;
  /** Its claim for one fetch, and what keeps the certificate in the reply. */
  claim(): Promise<{ claim: MachineClaim; keep?(certificate: SignedCertificate): Promise<void> }>;
  /** Does the role's share of a phase. It is repeated after a restart. */
  apply?(rotation: Rotation): Promise<void>;
}

const noticeForm = record<RotationNotice>({ address: text, progress: progressForm });

/** The rotation of one agent. */
export class RotationKeeper implements Part, Follower {
  readonly #agent: Agent;
  readonly #role: RotationRole;
  #rotation: Rotation | null = null;
  #machineKey = "";
  #queue: Promise<unknown> = Promise.resolve();
  #timer: Timer | null = null;
  #looks = 0;
  #state: "new" | "waiting" | "looking" | "stopped" = "new";

  constructor(agent: Agent, role: RotationRole) {
    this.#agent = agent;
    this.#role = role;
  }

  /** Null before the first lock-out. */
  get rotation(): Rotation | null {
    return this.#rotation;
  }

  get progress(): RotationProgress {
    return progressOf(this.#rotation);
  }

  async load(): Promise<void> {
    const { platform, moreTags, timers } = this.#agent;
    // A platform that cannot change whom it trusts takes no part.
    if (platform.tls?.setTrust === undefined) return;
    const pki = await loadPki();
    const kept = await platform.blobs.read(FILES.machineKey);
    this.#machineKey = kept === null ? await pki.generateKey() : textOf(kept);
    if (kept === null) await platform.blobs.write(FILES.machineKey, utf8(this.#machineKey));
    const publicKey = await pki.publicKeyOf(this.#machineKey).catch(() => {
      throw new OperationalError("storage-failed", `${FILES.machineKey} in the data directory is damaged: delete it`);
    });
    moreTags.set(MACHINE_KEY_TAG, machineKeyDigest(publicKey));
    const saved = await platform.blobs.read(FILES.rotation);
    if (saved !== null) await this.#apply(parseOwn(FILES.rotation, textOf(saved), rotationForm));
    followers.set(this.#agent, this);
    // Otherwise it might join a compromised server first, and send it requests.
    const waiting = new AbortController();
    await Promise.race([this.catchUp(this.#role.saved()), timers.sleep(START_DELAY_MS, waiting.signal)]);
    waiting.abort();
  }

  start(): void {
    if (this.#machineKey !== "") this.#state = "waiting";
    this.#lookSoon();
  }

  serversChanged(): void {
    this.#lookSoon();
  }

  stop(): void {
    this.#state = "stopped";
    this.#agent.timers.cancel(this.#timer);
  }

  authority(): string {
    const why = whyClosed(this.#rotation);
    if (why !== null) throw new OperationalError("conflict", why);
    return this.#rotation?.authority ?? this.#role.authority();
  }

  facts(): LockOutFacts | null {
    if (this.#rotation === null) return null;
    const { reloaded, platform, role } = this.#agent;
    const { phase, datacenter, nodes, retiring } = this.#rotation;
    return {
      Finished: phase === PHASE.done,
      Datacenter: datacenter,
      Nodes: nodes,
      ReplacesAuthority: retiring.length > 0,
      OutdatedFile: platform.tls?.hasRetiredRoot?.() === true ? reloaded.tls.internalRpc.caFile : "",
      OpenTokens: role.server ? openTokens(role.server.state).length : 0,
    };
  }

  async notice(notice: RotationNotice): Promise<void> {
    if (noticeForm(notice) !== null) throw malformedCall();
    await this.#fetch(notice.address, notice.progress);
    if (this.progress.id !== notice.progress.id) throw overtaken();
  }

  /** Takes a rotation, unless this agent has a later one. @throws OperationalError if it cannot be saved. */
  adopt(rotation: Rotation): Promise<void> {
    return this.#inTurn(() => this.#adopt(rotation));
  }

  /** Completes the rotation of a secret, which has no roster. @throws OperationalError if it cannot be saved. */
  takeRoster(roster: readonly Listed[]): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#rotation?.server?.roster.length !== 0) return;
      const whole = withRoster(this.#rotation, roster);
      await this.#agent.platform.blobs.write(FILES.rotation, utf8(JSON.stringify(whole)));
      this.#rotation = whole;
    });
  }

  /** Fetches a server's rotation, unless this agent has reached `wanted`. @throws OperationalError */
  #fetch(address: string, wanted: RotationProgress): Promise<void> {
    return this.#inTurn(async () => {
      const { config, platform, lan } = this.#agent;
      if (!isAfter(wanted, this.progress)) return;
      const { claim, keep } = await this.#role.claim();
      const asked = { ...claim, node: config.nodeName, progress: this.progress };
      const { rotation, certificate, member } = await askRotation(platform.peers, address, this.#machineKey, asked);
      if (certificate !== null && isAfter(rotation, this.progress)) await keep?.(certificate);
      await this.#adopt(rotation);
      this.#forgetBanned();
      // An agent that was cut off would wait for its next attempt to join, and may know only the compromised server.
      if (!lan.servers.some((server) => server.address === address)) lan.seek([member]).catch(() => {});
    });
  }

  /** Asks these servers, and takes the latest rotation among them. Never rejects. */
  async catchUp(addresses: readonly string[]): Promise<void> {
    const { platform, log } = this.#agent;
    const ask = async (address: string): Promise<void> => {
      const progress = await askProgress(platform.peers, address).catch(() => null);
      if (progress === null) return;
      await this.#fetch(address, progress).catch((error: unknown) =>
        log.warn("failed to fetch the keys of a lock-out, will retry", { server: address, error }),
      );
    };
    await Promise.all([...new Set(addresses)].slice(0, ASKED_MAX).map(ask));
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {});
    return done;
  }

  async #adopt(rotation: Rotation): Promise<void> {
    if (!isAfter(rotation, this.progress)) return;
    const { platform, log } = this.#agent;
    // A finished rotation leaves the keyring alone, which the operator may change again.
    const before = { ...rotation, phase: PHASE.serversDrop };
    const phases = rotation.phase === PHASE.done && isAfter(before, this.progress) ? [before, rotation] : [rotation];
    for (const each of phases) {
      // Saved first, so that the keyring is still closed after a restart.
      await platform.blobs.write(FILES.rotation, utf8(JSON.stringify(each)));
      await this.#apply(each);
    }
    if (rotation.phase === PHASE.done)
      log.info("installed the new keys from a lock-out", {
        generation: rotation.generation,
        nodes: rotation.nodes.join(","),
      });
    this.#lookSoon();
  }

  async #apply(rotation: Rotation): Promise<void> {
    const { config, platform, encryption } = this.#agent;
    encryption.closedBecause = whyClosed(rotation);
    platform.tls?.setTrust?.(trustOf(rotation, config.server));
    await this.#role.apply?.(rotation);
    if (rotation.phase !== PHASE.done) {
      await encryption.setKeys((present) => keysOf(rotation, config.server, present));
      if (hasDropped(rotation, config.server)) await this.#saveAsSetting(rotation.gossipKeys[0] as string);
    }
    this.#rotation = rotation;
  }

  /** Without a keyring file, the next start would go back to the key of `init`. */
  async #saveAsSetting(encrypt: string): Promise<void> {
    const { blobs } = this.#agent.platform;
    const settings = { ...(JSON.parse(await readOwn(blobs, FILES.settings)) as object), encrypt };
    await blobs.write(FILES.settings, utf8(`${JSON.stringify(settings, null, 2)}\n`));
  }

  /** An agent that met a compromised node before it caught up tells the others that it is a member. */
  #forgetBanned(): void {
    const { lan, wan } = this.#agent;
    if (this.#rotation?.phase !== PHASE.done) return;
    const banned = new Set(this.#rotation.banned);
    for (const pool of [lan.pool, wan?.pool])
      for (const { name, tags, status } of pool?.members ?? [])
        if (status !== "leaving" && banned.has(identityOf(tags))) pool?.forceLeave(name, true).catch(() => {});
  }

  #lookSoon(): void {
    this.#looks = 0;
    if (this.#state === "waiting") this.#lookIn(FIRST_LOOK_MS);
  }

  #lookIn(ms: number): void {
    const { timers, random } = this.#agent;
    timers.cancel(this.#timer);
    this.#timer = timers.after(ms * (1 + random.float()), () => void this.#look());
  }

  /** A server that seems gone may only have a newer key. A compromised one may still seem alive. */
  async #look(): Promise<void> {
    const { config, lan, role } = this.#agent;
    this.#state = "looking";
    this.#forgetBanned();
    const alive = new Set(lan.servers.map(({ address }) => address));
    const isUnfinished = this.progress.phase !== PHASE.done;
    const asked = (await this.#role.servers()).filter((address) => isUnfinished || !alive.has(address));
    await this.catchUp(asked);
    if (this.#state !== "looking") return;
    this.#state = "waiting";
    const isInNeed = isUnfinished || (config.server ? role.server?.leader === null : alive.size < 2);
    const pauseMs = backoffMs(this.#looks++, FIRST_LOOK_MS, isInNeed && asked.length > 0 ? IN_NEED_MS : AT_EASE_MS);
    this.#lookIn(pauseMs);
  }
}
