// The call by which a client agent asks a server for its first certificate. With auto_encrypt it is an ordinary sealed
// call. With auto_config the agent has no gossip key yet, so it cannot seal. It sends an "introduction" instead: its
// intro token (a JWT) and its signing request, which only TLS protects.
import { CloudAddresses, type CloudLog, type CloudPlatform } from "../../agent/pool/cloud-addresses.ts";
import { splitHostPort, withPort } from "../../agent/pool/member-address.ts";
import { decode, encode } from "../../codec/value.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import type { Peers } from "../../platform.ts";
import { decodeReply } from "../../rpc/wire/envelope.ts";
import { ENROLL_PATH } from "../../rpc/seal/tls-policy.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import { concat, equal, utf8 } from "../../util/bytes.ts";
import { type Issued, newSigningRequest } from "./signing-request.ts";

/** The timeout of the call. It leaves time for a leader election and the creation of the CA. */
export const ENROLL_MS = 15_000;

const INTRODUCTION = utf8("introduction/1\n");

/** A client agent's request under auto_config. */
export interface Introduction {
  readonly jwt: string;
  readonly node: string;
  readonly csr: string;
  /** False if the agent only needs a new certificate. */
  readonly wantsSettings: boolean;
}

/** The servers' reply to an introduction. */
export interface EnrolmentReply {
  readonly issued: Issued;
  /** In the form of a configuration file. Null unless they were asked for. */
  readonly settings: UserMap<unknown> | null;
}

/** The encoded introduction in a call. Null for any other call. */
export const introductionIn = (path: string, bytes: Uint8Array): Uint8Array | null =>
  path === ENROLL_PATH && equal(bytes.subarray(0, INTRODUCTION.length), INTRODUCTION)
    ? bytes.subarray(INTRODUCTION.length)
    : null;

/** Sends an introduction to one server. */
export async function introduce(peers: Peers, address: string, introduction: Introduction): Promise<EnrolmentReply> {
  const reply = await peers.call(address, ENROLL_PATH, concat([INTRODUCTION, encode(introduction)]), ENROLL_MS);
  return decode(decodeReply(reply)) as EnrolmentReply;
}

/** Generates a client agent's key and signing request, with the names that Consul gives it. */
export function agentSigningRequest({
  nodeName,
  datacenter,
  enrolment,
}: AgentConfig): ReturnType<typeof newSigningRequest> {
  return newSigningRequest({ kind: "node", name: nodeName }, datacenter, {
    dnsNames: ["localhost", ...enrolment.dnsNames],
    ipAddresses: ["127.0.0.1", "::1", ...enrolment.ipAddresses],
  });
}

/** Returns a function that lists the configured servers, asking the cloud if needed. */
export function configuredServers(
  { enrolment, retryJoin, ports }: AgentConfig,
  platform: CloudPlatform,
  log: CloudLog,
): () => Promise<string[]> {
  const isAutoConfig = enrolment.mode === "auto_config";
  const addresses = isAutoConfig ? enrolment.serverAddresses : retryJoin.addresses;
  const cloud = new CloudAddresses({ ...retryJoin, addresses }, platform, log);
  // Join addresses carry the gossip port, which is replaced with `ports.server`.
  const withServerPort = (address: string): string =>
    withPort(isAutoConfig ? address : splitHostPort(address).host, ports.server);
  return async () => {
    await cloud.refresh(addresses);
    return cloud.expand(addresses).addresses.map(withServerPort);
  };
}

/** Tries each server until one succeeds. @throws OperationalError that lists why each server failed. */
export async function askInTurn<T>(addresses: readonly string[], ask: (address: string) => Promise<T>): Promise<T> {
  const reasons: string[] = [];
  for (const address of new Set(addresses)) {
    try {
      return await ask(address);
    } catch (error) {
      reasons.push(`${address}: ${(error as Error).message}`);
    }
  }
  throw new OperationalError("unreachable", reasons.join("; ") || "no server is known: set retry_join");
}

/** The pause after a number of consecutive failures. @param jitter from 0 to 1 */
export const enrolmentPauseMs = (failures: number, jitter: number): number =>
  backoffMs(failures, 500, 30_000) * (0.5 + jitter / 2);
