// The calls of a machine that is not a full member yet: to join, to be admitted as a server, and to renew. They are not
// sealed, because a new machine has no gossip key. So the caller must have verified the server by TLS.
import { decode, encode } from "../../../codec/value.ts";
import type { Peers } from "../../../platform.ts";
import { decodeReply } from "../../../rpc/wire/envelope.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { ENROLL_PATH } from "../../../rpc/seal/tls-policy.ts";
import { invalid } from "../../../types/error.ts";
import { concat, equal, utf8 } from "../../../util/bytes.ts";
import { loadPki, type CertificateSubject } from "../../ca/pki/index.ts";
import type { SignedCertificate } from "../keys/agent-ca.ts";
import type { Listed, Rotation } from "../keys/rotation.ts";

const MARK = utf8("setup/1\n");
/** Covers an election. */
const CALL_MS = 15_000;
const CSR_LENGTH_MAX = 16 * 1024;

/** Shows an invitation. `wallMs` is the caller's clock. */
export interface Join {
  readonly secret: Uint8Array;
  readonly node: string;
  readonly csr: string;
  readonly wallMs: number;
}

/** Asks for a client agent's next certificate. */
export interface Renewal {
  readonly token: string;
  readonly node: string;
  readonly csr: string;
  /** The `proofOf` the request with each of the agent's gossip keys. Servers ask for it after a lock-out. */
  readonly proofs?: readonly string[];
}

/** The tokens that a machine gets, by their names in `acl.tokens`. */
export type JoinTokens = Partial<Record<"agent" | "dns" | "replication", string>>;

/** The secrets of a machine's own two tokens. */
export type MachineTokens = Record<"agent" | "dns", string>;

/** A server from a secret asks the leader to create its tokens. */
export interface ServerAdmission {
  readonly node: string;
  readonly nodeId: string;
  readonly tokens: MachineTokens;
  readonly proof: string;
  /** The group lists its node ID as a voter, and it has lost that voter's log. */
  readonly hasLostLog?: boolean;
}

/** The reply to `Join`. */
export interface JoinReply {
  readonly datacenter: string;
  readonly primaryDatacenter: string;
  /** The servers' gossip addresses: in the LAN pool, or in the WAN pool for a new datacenter. */
  readonly members: readonly string[];
  readonly gossipKey: string;
  readonly tokens: JoinTokens;
  /** What only a server gets. Null for a client agent. */
  readonly server: { readonly authority: string; readonly caSecrets: readonly string[] } | null;
  /** Null for a server, which signs its own. */
  readonly certificate: SignedCertificate | null;
  /** Absent before the first lock-out. */
  readonly rotation?: Rotation;
  /** The server's `connect.enabled`, on which all servers must agree. */
  readonly hasMesh: boolean;
  /** The server's `ports.grpc`, if it is open. */
  readonly grpcPort?: number;
}

/** The encoded call, or null if the bytes are another feature's. */
export const callIn = (bytes: Uint8Array): Uint8Array | null =>
  equal(bytes.subarray(0, MARK.length), MARK) ? bytes.subarray(MARK.length) : null;

async function call(peers: Peers, address: string, body: Join | Renewal | ServerAdmission): Promise<unknown> {
  return decode(decodeReply(await peers.call(address, ENROLL_PATH, concat([MARK, encode(body)]), CALL_MS)));
}

/** @throws OperationalError */
export const askToJoin = (peers: Peers, address: string, join: Join): Promise<JoinReply> =>
  call(peers, address, join) as Promise<JoinReply>;

/** @throws OperationalError */
export const askToRenew = (peers: Peers, address: string, renewal: Renewal): Promise<SignedCertificate> =>
  call(peers, address, renewal) as Promise<SignedCertificate>;

/** Returns the roster of the last lock-out. @throws OperationalError */
export const askToAdmit = (peers: Peers, address: string, asked: ServerAdmission): Promise<readonly Listed[]> =>
  call(peers, address, asked) as Promise<readonly Listed[]>;

/** A signing request that asks for the machine's address, so that its HTTPS port can be verified. */
export const requestFor = async (key: string, address: string): Promise<string> =>
  (await loadPki()).createRequest(key, { ipAddresses: [address] });

/** Parses a signing request and checks its signature. @throws OperationalError */
export async function subjectOf(csr: unknown): Promise<CertificateSubject> {
  if (typeof csr !== "string" || csr.length > CSR_LENGTH_MAX) throw malformedCall();
  const subject = await (await loadPki()).readRequest(csr);
  if (subject.keyKind?.type !== "ec") throw invalid("the key of an agent must be an EC key");
  return subject;
}
