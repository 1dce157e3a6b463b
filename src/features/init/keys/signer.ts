// A server's side of rotations: which CA signs, and who may fetch the new secrets.
import type { Agent } from "../../../agent/agent.ts";
import { isSameSecret } from "../../../agent/acl/secret-cache.ts";
import { serverAddress } from "../../../agent/pool/member-address.ts";
import { serverTags } from "../../../agent/pool/member-tags.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import { utf8 } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import { configuredServers } from "../../ca/enrolment-call.ts";
import { AgentAuthority } from "./agent-ca.ts";
import { type Renewing, renewing } from "./certificate-renewal.ts";
import { FILES, type HeldCertificate } from "../init-files.ts";
import { digestOf } from "../joining/invitation-text.ts";
import { subjectOf } from "../joining/join-and-renew-calls.ts";
import { machineKeyDigest, type readFetch } from "./catch-up-calls.ts";
import { RotationKeeper } from "./keeper.ts";
import { earlierFor, type Listed, PHASE, proofOf, type Rotation, whyClosed } from "./rotation.ts";

/** A server has no token that ends with it. So a disk that was thrown away must not be able to catch up for ever. */
const SERVER_LISTED_MS = 30 * 24 * 3_600_000;

/** False for a server that has been away for too long. */
export const isStillListed = ({ isServer, seenMs }: Listed, nowMs: number): boolean =>
  !isServer || nowMs < seenMs + SERVER_LISTED_MS;

/** What `Rotation.server.earlier` holds of a CA. */
export const secretOf = ({ pem }: AgentAuthority): string => digestOf(utf8(pem));

/** By agent. `init` adds each server with `tls.managed` when it attaches, so the features after it find theirs. */
export const signers: WeakMap<object, Signer> = new WeakMap();

/** The CA of one server. */
export class Signer {
  /** The one that signs now. */
  authority: AgentAuthority;
  readonly keeper: RotationKeeper;
  /** Keeps the server's own certificate. */
  readonly own: Renewing;
  readonly #agent: Agent;

  constructor(agent: Agent, authority: AgentAuthority, first: HeldCertificate) {
    const { config, platform, log, lan, server } = agent;
    const configured = configuredServers(config, platform, log);
    this.#agent = agent;
    this.authority = authority;
    this.own = renewing(agent, first, () => this.authority.forServer(config));
    this.keeper = new RotationKeeper(agent, {
      servers: async () =>
        [
          ...lan.serverMembers.flatMap((member) => serverTags(member)?.address ?? []),
          ...server.group.servers.flatMap(({ address, witness }) => (witness === true ? [] : [address])),
          ...(server.leader === null ? await configured() : []),
        ].filter((address) => address !== serverAddress(config)),
      saved: () => [],
      authority: () => this.authority.certificate,
      claim: async () => ({ claim: { token: "", csr: "", proof: proofOf(secretOf(this.authority), config.nodeName) } }),
      apply: (rotation) => this.#switchTo(rotation),
    });
  }

  async #switchTo({ phase, server }: Rotation): Promise<void> {
    const { config, platform } = this.#agent;
    if (server === null) throw new OperationalError("conflict", "the keys of the lock-out are not those of a server");
    if (phase < PHASE.use || server.pem === this.authority.pem) return;
    const authority = await AgentAuthority.open(server.pem, platform);
    await platform.blobs.write(FILES.authority, utf8(server.pem));
    this.authority = authority;
    this.own.use(await authority.forServer(config));
  }

  /** The gossip keys that a locked-out machine never had. */
  get #newKeys(): readonly string[] {
    const { rotation } = this.keeper;
    return rotation === null || rotation.phase === PHASE.done ? this.#agent.encryption.keys : rotation.gossipKeys;
  }

  /** The rotation as another machine gets it. Null if there is none. */
  rotationFor(isServer: boolean): Rotation | null {
    const { rotation } = this.keeper;
    return rotation && { ...rotation, gossipKeys: this.#newKeys, server: isServer ? rotation.server : null };
  }

  /** @throws OperationalError while a rotation is under way. A joining machine tries again after `refused`. */
  refuseWhileClosed(code: "refused" | "conflict" = "refused"): void {
    const why = whyClosed(this.keeper.rotation);
    if (why !== null) throw new OperationalError(code, why);
  }

  /**
   * A compromised server knew every token, so after a lock-out a token alone renews nothing.
   * @throws OperationalError
   */
  checkRenewal(csr: string, proofs: unknown): void {
    if (this.keeper.rotation === null) return;
    this.refuseWhileClosed();
    const wanted = this.#newKeys.map((key) => proofOf(key, csr));
    if (Array.isArray(proofs) && wanted.some((proof) => proofs.includes(proof))) return;
    throw denied("after a lock-out, a renewal needs the current gossip key");
  }

  /** Finds the signer of a fetch in the roster. A client agent's token is still to check. @throws OperationalError */
  async listed({ node, signature, digest, proof }: ReturnType<typeof readFetch>): Promise<Listed> {
    const { server } = this.keeper.rotation ?? {};
    const advice =
      'If it is yours, stop it, and empty its data directory. Then start it with the current secret, or remove init.hcl and tls/agent-ca.pem, and run "proconsul init -join=-" with a new invitation';
    const entry = server?.roster.find((each) => fold(each.node) === fold(node));
    if (!server || entry === undefined || !isStillListed(entry, this.#agent.platform.wall()))
      throw denied(`${quote(node)} was locked out, or was not a member at the last lock-out. ${advice}`);
    const { publicKey, commonName } = await subjectOf(signature);
    const isProven = (secret: string): boolean => isSameSecret(proof, proofOf(secret, node));
    const mayServe = !entry.isServer || [secretOf(this.authority), ...earlierFor(entry, server)].some(isProven);
    if (machineKeyDigest(publicKey) === entry.machineKey && commonName === digest && mayServe) return entry;
    throw denied(`this is not the machine that was ${quote(node)} at the last lock-out. ${advice}`);
  }
}

const denied = (why: string): OperationalError =>
  new OperationalError("permission-denied", `Permission denied: ${why}`);
