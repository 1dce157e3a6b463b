// The servers' side of auto_encrypt and auto_config: takes the calls of client agents that have no certificate yet.
// Under auto_config such a call is an "introduction": the agent's intro token (a JWT) and its signing request.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/auto-config
import { tokenHash } from "../../acl/hash.ts";
import type { Agent } from "../../agent/agent.ts";
import { serverTags } from "../../agent/pool/member-tags.ts";
import { decode, encode } from "../../codec/value.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import { encodeAnswer, encodeError } from "../../rpc/wire/envelope.ts";
import { malformedCall } from "../../rpc/errors.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { ENROLL_PATH } from "../../rpc/seal/tls-policy.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { uuid } from "../../util/bytes.ts";
import { lazy } from "../../util/lazy.ts";
import { quote } from "../../util/quote.ts";
import { flag, record, text } from "../../util/shape-check.ts";
import type { Authenticator } from "../login/verifiers/authenticator.ts";
import { caIntroduce, caSign } from "./actions.ts";
import type { Introduction, EnrolmentReply } from "./enrolment-call.ts";
import type { ServerCa } from "./server-ca.ts";
import { checkHolder, type Issued, type SigningRequest } from "./signing-request.ts";

/** A client agent's request under auto_encrypt. */
export interface Enrolment {
  readonly token: string;
  readonly node: string;
  readonly csr: string;
}

const enrolmentForm = record<Enrolment>({ token: text, node: text, csr: text });
const introductionForm = record<Introduction>({ jwt: text, node: text, csr: text, wantsSettings: flag });

const loadClaims = lazy(() => import("./intro-claims.ts"));

/** Enrolment on one server. */
export class EnrolmentServer {
  readonly #agent: Agent;
  readonly #authority: ServerCa;
  #authenticator: Promise<Authenticator> | null = null;

  constructor(agent: Agent, authority: ServerCa) {
    this.#agent = agent;
    this.#authority = authority;
    agent.network.dispatcher.serve(ENROLL_PATH, async (_from, body) =>
      encode(await this.#enrol(decode(body) as Enrolment)),
    );
  }

  /** Passes an introduction on to the leader. Errors become replies, so it never rejects. */
  async answer(body: Uint8Array, from: string): Promise<Uint8Array> {
    const { route, encryption, config, log } = this.#agent;
    try {
      if (config.enrolment.authorization === null) throw disabled();
      const introduction = decode(body) as Introduction;
      return encodeAnswer(encode(await route.act(newRequest(caIntroduce, introduction, askedBy("")))));
    } catch (error) {
      if (error instanceof OperationalError) {
        encryption.refusals.note(from, `auto_config: ${error.message}`);
        return encodeError(error);
      }
      log.error("an introduction failed: this is a bug", { error });
      return encodeError(new OperationalError("refused", "Internal error: the server's log has the details"));
    }
  }

  /** Checks an introduction and grants it, on the leader. */
  async welcome(introduction: Introduction): Promise<EnrolmentReply> {
    if (introductionForm(introduction) !== null) throw malformedCall();
    const { log } = this.#agent;
    const { node, csr, wantsSettings } = introduction;
    await this.#authorize(introduction);
    const issued = await this.#authority.sign({ kind: "node", name: node, csr });
    const settings = wantsSettings ? this.#settings(await this.#createToken(node)) : null;
    log.info("auto_config: accepted an intro token", { node });
    return { issued, settings };
  }

  async #enrol(enrolment: Enrolment): Promise<Issued> {
    const { config, route } = this.#agent;
    if (!config.enrolment.allowsAutoEncrypt)
      throw new OperationalError("refused", "auto_encrypt.allow_tls is not set on this server");
    if (enrolmentForm(enrolment) !== null) throw malformedCall();
    const request: SigningRequest = { kind: "node", name: enrolment.node, csr: enrolment.csr };
    return route.act(newRequest(caSign, request, askedBy(enrolment.token)));
  }

  async #authorize({ jwt, node }: Introduction): Promise<void> {
    const { authorization } = this.#agent.config.enrolment;
    if (authorization === null) throw disabled();
    // The name is inserted into assertions, so it must not contain their syntax (CVE-2021-41803).
    checkHolder({ kind: "node", name: node });
    this.#authenticator ??= import("../login/verifiers/authenticator.ts").then(
      (login) => new login.Authenticator(this.#agent),
    );
    const authenticator = await this.#authenticator;
    const { checkClaims } = await loadClaims();
    await checkClaims(authenticator, authorization, jwt, node, this.#agent.datacenter);
  }

  /** Returns the secret of a new local token with the node's identity, or "" while ACLs are off. */
  async #createToken(node: string): Promise<string> {
    const { config, platform, server, datacenter } = this.#agent;
    if (!config.acl.enabled) return "";
    const fields = {
      Description: `Auto Config Token for Node ${quote(node)}`,
      NodeIdentities: [{ NodeName: node, Datacenter: datacenter }],
      Local: true,
    };
    const AccessorID = uuid(platform.random(16));
    const SecretID = uuid(platform.random(16));
    const token = { AccessorID, SecretID, ...fields, CreateTime: platform.wall(), Hash: tokenHash(fields) };
    await server.write({ type: "acl.token-set", token, isNew: true });
    return SecretID;
  }

  #settings(token: string): UserMap<unknown> {
    const { config, encryption, lan, server } = this.#agent;
    const { acl, tls } = config;
    const servers = lan.pool.members.filter((member) => member.status === "alive" && serverTags(member) !== null);
    return {
      primary_datacenter: server.federation.primary.Datacenter,
      retry_join: servers.map(({ address }) => address),
      encrypt: encryption.keys[0] ?? "",
      encrypt_verify_incoming: config.encryptVerifyIncoming,
      encrypt_verify_outgoing: config.encryptVerifyOutgoing,
      acl: {
        enabled: acl.enabled,
        default_policy: acl.defaultPolicy,
        down_policy: acl.downPolicy,
        enable_key_list_policy: acl.enableKeyListPolicy,
        policy_ttl: `${acl.policyTtlMs}ms`,
        role_ttl: `${acl.roleTtlMs}ms`,
        token_ttl: `${acl.tokenTtlMs}ms`,
        tokens: { agent: token },
      },
      tls: {
        // Sent as defaults, so they cannot weaken the client agent's own `tls.defaults` or `tls.internal_rpc`.
        defaults: {
          verify_server_hostname: tls.internalRpc.verifyServerHostname,
          ...(tls.internalRpc.minVersion === "TLSv1_3" && { tls_min_version: "TLSv1_3" }),
        },
        internal_rpc: { verify_gossip: tls.verifyGossip },
      },
    };
  }
}

const disabled = (): OperationalError =>
  new OperationalError("refused", "auto_config.authorization is not enabled on this server");

/** @throws OperationalError if the settings in `auto_config.authorization` are invalid. */
export async function checkAuthorization({ enrolment: { authorization } }: AgentConfig): Promise<void> {
  if (authorization !== null) await (await loadClaims()).checkSettings(authorization);
}
