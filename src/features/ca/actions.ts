// The requests that need the certificate authority's key, or may have to create it.
// https://developer.hashicorp.com/consul/api-docs/connect/ca
import { toWrite } from "../../acl/rights.ts";
import { type AgentAction, LOCAL_READ } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import type { Answer, QueryOptions } from "../../rpc/answer.ts";
import { newRequest, type Origin, READ_NOW } from "../../rpc/request.ts";
import type { CaConfiguration, CaRoots, LeafCertificate } from "../../types/ca.ts";
import { OperationalError } from "../../types/error.ts";
import { caRoots, requireAuthority } from "./endpoints.ts";
import type { Introduction, EnrolmentReply } from "./enrolment-call.ts";
import { caOf, leafCaches } from "./parts.ts";
import type { CaChange } from "./server-ca.ts";
import { checkHolder, type Issued, type SigningRequest } from "./signing-request.ts";

const ON_LEADER = { kind: "action", at: "leader", isWrite: false } as const;

/** Creates the CA if there is none. The result depends on the leader's configuration alone. */
export const caEnsure: AgentAction<null, void> = {
  ...ON_LEADER,
  name: "ca.ensure",
  gateway: { route: null, values: null },
  needs: noToken,
  run: async (agent) => void (await caOf(agent).authority.ensure()),
};

/** The trust domain that the CA will have. Unlike `readRoots`, it writes nothing, so the format version stays. */
export const caFirstTrustDomain: AgentAction<null, string> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "ca.first-trust-domain",
  gateway: { route: null, values: null },
  needs: noToken,
  run(agent) {
    requireAuthority(agent.config);
    const { firstTrustDomain } = caOf(agent).authority;
    if (firstTrustDomain === "") throw new OperationalError("no-leader", "No cluster leader");
    return firstTrustDomain;
  },
};

/** Needs write access, as in Consul (CVE-2020-28053). */
export const caConfigGet: AgentAction<null, CaConfiguration> = {
  ...ON_LEADER,
  name: "ca.config-get",
  gateway: { route: "/v1/connect/ca/configuration", values: null },
  needs: () => [toWrite("operator")],
  run(agent) {
    const { Config, CreateIndex, ModifyIndex } = caOf(agent).authority.configuration;
    return { Provider: "consul", Config, State: null, ForceWithoutCrossSigning: false, CreateIndex, ModifyIndex };
  },
};

/** Changes the configuration, which may rotate the root. */
export const caConfigSet: AgentAction<CaChange, void> = {
  ...ON_LEADER,
  isWrite: true,
  name: "ca.config-set",
  gateway: { route: "/v1/connect/ca/configuration", values: null },
  needs: () => [toWrite("operator")],
  run: (agent, change) => caOf(agent).authority.configure(change),
};

/** Signs a certificate for a service or a client agent. */
export const caSign: AgentAction<SigningRequest, Issued> = {
  ...ON_LEADER,
  name: "ca.sign",
  gateway: { route: "/v1/agent/connect/ca/leaf/*", values: null },
  needs(request) {
    checkHolder(request);
    return [toWrite(request.kind, request.name)];
  },
  run(agent, request) {
    if (request.kind === "node" && !agent.config.tls.allowsEnrolment)
      throw new OperationalError(
        "refused",
        "the servers issue no agent certificates: set auto_encrypt.allow_tls on them",
      );
    return caOf(agent).authority.sign(request);
  },
};

/** Enrols a client agent under auto_config. The leader verifies the intro token, which stands in for an ACL token. */
export const caIntroduce: AgentAction<Introduction, EnrolmentReply> = {
  ...ON_LEADER,
  isWrite: true,
  name: "ca.introduce",
  gateway: { route: null, values: null },
  isClosedAtGateway: true,
  needs: noToken,
  run: (agent, introduction) => caOf(agent).enrolment.welcome(introduction),
};

/** Returns a service's certificate and key from this agent's cache. Blocks while their index equals the request's. */
export const caLeaf: AgentAction<string, { leaf: LeafCertificate; isCached: boolean }> = {
  ...LOCAL_READ,
  name: "ca.leaf",
  needs: (service) => [toWrite("service", service)],
  run: (agent, service, request) => leafCaches.get(agent)!.get(service, request, request.read),
};

/** Reads the roots. If there is no CA yet, asks the leader to create one first. */
export async function readRoots(
  { route, config }: Pick<Agent, "route" | "config">,
  origin: Origin,
  read: QueryOptions,
): Promise<Answer<CaRoots>> {
  // Client agents need no setting: their servers decide.
  if (config.server && (origin.datacenter || config.datacenter) === config.datacenter) requireAuthority(config);
  const ask = async (options: QueryOptions): Promise<Answer<CaRoots>> =>
    route.query(newRequest(caRoots, null, origin, options));
  const hasRoot = ({ shared }: Answer<CaRoots>): boolean => shared.read.value.ActiveRootID !== "";
  let answer = await ask({ ...read, index: 0 });
  if (hasRoot(answer) && answer.index <= read.index) answer = await ask(read);
  if (hasRoot(answer)) return answer;
  await route.act(newRequest(caEnsure, null, origin));
  return ask(READ_NOW);
}
