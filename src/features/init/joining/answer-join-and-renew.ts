// A server's answers to machines that join, renew or catch up. Anybody can make these calls, so every field is checked.
import { ANONYMOUS_SECRET_ID } from "../../../acl/builtin.ts";
import { toWrite } from "../../../acl/rights.ts";
import { authorize } from "../../../agent/actions/action.ts";
import type { Agent } from "../../../agent/agent.ts";
import { serverTags } from "../../../agent/pool/member-tags.ts";
import { decode, encode } from "../../../codec/value.ts";
import { encodeAnswer, encodeError } from "../../../rpc/wire/envelope.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import { joinHostPort, plainAddress } from "../../../util/ip-address.ts";
import { TokenBucket } from "../../../util/token-bucket.ts";
import { checkHolder } from "../../ca/signing-request.ts";
import type { SignedCertificate } from "../keys/agent-ca.ts";
import { type Join, type Renewal, type ServerAdmission, subjectOf, type JoinReply } from "./join-and-renew-calls.ts";
import { invitationUse, serverAdmit } from "../endpoints.ts";
import { readFetch, wrapParcel } from "../keys/catch-up-calls.ts";
import { isAfter, PHASE, type Rotation, withRoster } from "../keys/rotation.ts";
import type { Signer } from "../keys/signer.ts";

const SKEW_MAX_MS = 60_000;
const REFUSALS_PER_SECOND = 2;
const REFUSALS_AT_ONCE = 32;
/**
 * Past the rate, a refusal takes this long. A valid invitation never waits, so unauthorized callers cannot keep it out.
 */
const REFUSAL_DELAY_MS = 2000;

/** Answers those calls. */
export class Reception {
  readonly #agent: Agent;
  readonly #signer: Signer;
  readonly #refusals: TokenBucket;

  constructor(agent: Agent, signer: Signer) {
    this.#agent = agent;
    this.#signer = signer;
    this.#refusals = new TokenBucket(REFUSALS_PER_SECOND, REFUSALS_AT_ONCE, agent.platform.now());
  }

  /** Answers a call to join, to be admitted or to renew. Errors become replies, so it never rejects. */
  answer(body: Uint8Array, from: string): Promise<Uint8Array> {
    const call = callOf(body);
    const isJoin = call !== null && "secret" in call;
    return this.#reply(from, isJoin, () => {
      if (call === null) throw malformedCall();
      if ("nodeId" in call) return this.#agent.route.act(newRequest(serverAdmit, call, askedBy("")));
      return isJoin ? this.#join(call, from) : this.#renew(call, from);
    });
  }

  /** Answers a call about a rotation. It never rejects. */
  answerCatchUp(body: Uint8Array, from: string): Promise<Uint8Array> {
    return this.#reply(from, false, () =>
      body.length === 0 ? this.#signer.keeper.progress : this.#catchUp(body, from),
    );
  }

  async #reply(from: string, isJoin: boolean, answer: () => unknown): Promise<Uint8Array> {
    const { encryption, log, platform, timers } = this.#agent;
    try {
      return encodeAnswer(encode(await answer()));
    } catch (error) {
      if (!(error instanceof OperationalError)) {
        log.error("a call to join or renew failed: this is a bug", { error });
        return encodeError(new OperationalError("refused", "Internal error: the server's log has the details"));
      }
      encryption.refusals.note(from, error.message);
      if (error.code !== "permission-denied") return encodeError(error);
      if (!this.#refusals.take(platform.now())) await timers.sleep(REFUSAL_DELAY_MS);
      // Only the log says which it was.
      const vague = 'The invitation is expired, used up or unknown: get a new one with "proconsul invite create"';
      return encodeError(isJoin ? new OperationalError("permission-denied", vague) : error);
    }
  }

  async #join({ secret, node, csr, wallMs }: Join, from: string): Promise<JoinReply> {
    const { config, platform, route, server, encryption, lan, wan, log, datacenter } = this.#agent;
    const aheadMs = Number(wallMs) - platform.wall();
    if (!(Math.abs(aheadMs) <= SKEW_MAX_MS))
      throw new OperationalError(
        "conflict",
        `This machine's clock is ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? "ahead of" : "behind"} the server's: set it, and try again`,
      );
    this.#signer.refuseWhileClosed();
    const { generation } = this.#signer.keeper.progress;
    const { Server, Datacenter, tokens } = await route.act(
      newRequest(invitationUse, { secret, node, csr }, askedBy("")),
    );
    const certificate = Server ? null : await this.#sign(csr, from);
    // The invitation may be that of a machine which was locked out meanwhile.
    if (this.#signer.keeper.progress.generation !== generation) throw refused("A lock-out has started: try again");
    const rotation = this.#signer.rotationFor(Server);
    const inLan = lan.pool.members.filter((member) => member.status === "alive" && serverTags(member) !== null);
    const inWan = (wan?.members ?? []).filter(({ Name }) => Name.endsWith(`.${datacenter}`));
    log.info("a machine has used an invitation", { node, from, server: Server, datacenter: Datacenter || datacenter });
    return {
      datacenter: Datacenter || datacenter,
      primaryDatacenter: server.federation.primary.Datacenter,
      members:
        Datacenter === ""
          ? inLan.map(({ address }) => address)
          : inWan.map(({ Addr, Port }) => joinHostPort(Addr, Port)),
      gossipKey: encryption.keys[0] ?? "",
      tokens,
      server: Server ? { authority: this.#signer.authority.pem, caSecrets: config.connect.caSecrets } : null,
      certificate,
      hasMesh: config.connect.enabled,
      ...(config.ports.grpc > 0 && { grpcPort: config.ports.grpc }),
      ...(rotation && { rotation: Datacenter === "" ? rotation : withRoster(rotation, []) }),
    };
  }

  async #renew({ token, node, csr, proofs }: Renewal, from: string): Promise<SignedCertificate> {
    await this.#checkToken(token, node);
    const signed = await this.#sign(csr, from);
    // Checked last, because a lock-out may start meanwhile.
    this.#signer.checkRenewal(csr, proofs);
    return signed;
  }

  async #catchUp(body: Uint8Array, from: string): Promise<unknown> {
    const fetch = readFetch(body);
    const { progress } = this.#signer.keeper;
    const { node, isServer } = await this.#signer.listed(fetch);
    if (!isServer) await this.#checkToken(fetch.token, node);
    const inUse = { ...progress, phase: PHASE.use };
    const needsCertificate = !isServer && progress.phase >= PHASE.use && isAfter(inUse, fetch.progress);
    const certificate = needsCertificate ? await this.#sign(fetch.csr, from) : null;
    const rotation = this.#signer.rotationFor(isServer) as Rotation;
    // The next rotation may leave this machine out.
    if (isAfter(rotation, progress)) throw refused("The lock-out has moved on: try again");
    return wrapParcel(fetch, { rotation, certificate, member: this.#agent.lan.pool.self.address });
  }

  async #checkToken(token: string, node: string): Promise<void> {
    checkHolder({ kind: "node", name: node });
    const { route, resolver } = this.#agent;
    const denied = new OperationalError("permission-denied", "Permission denied: a renewal needs the node's token");
    // The anonymous token, `down_policy` and `default_policy` can give rights, but a certificate needs a real token.
    if (typeof token !== "string" || token === "" || token === ANONYMOUS_SECRET_ID) throw denied;
    await route.act(newRequest(authorize, [toWrite("node", node)], askedBy(token)));
    await resolver?.load(token, "cached");
    if (!resolver?.rightsOf(token).token) throw denied;
  }

  /** With another machine's address, an agent could pose as that machine's HTTPS port. */
  async #sign(csr: string, from: string): Promise<SignedCertificate> {
    const { publicKey, ipAddresses } = await subjectOf(csr);
    const { authority, keeper } = this.#signer;
    const own = ipAddresses.filter((address) => address === plainAddress(from));
    return authority.forClient(this.#agent.config, publicKey, own, keeper.progress.generation);
  }
}

function callOf(body: Uint8Array): Join | Renewal | ServerAdmission | null {
  try {
    const call = decode(body);
    if (typeof call === "object" && call !== null) return call as Join | Renewal | ServerAdmission;
  } catch {
    // The caller reports it.
  }
  return null;
}
