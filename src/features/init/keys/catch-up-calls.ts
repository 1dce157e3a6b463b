// The calls by which an agent fetches a rotation from a server. They are not sealed, because the agent may have missed
// the new gossip key. The reply is encrypted for the caller, as a compromised server could relay the call as its own.
import { decode, encode } from "../../../codec/value.ts";
import type { Peers } from "../../../platform.ts";
import { decodeReply } from "../../../rpc/wire/envelope.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { ENROLL_PATH } from "../../../rpc/seal/tls-policy.ts";
import { concat, equal, utf8 } from "../../../util/bytes.ts";
import { bytes, type Validator, record, text } from "../../../util/shape-check.ts";
import { loadPki } from "../../ca/pki/index.ts";
import type { SignedCertificate } from "./agent-ca.ts";
import { digestOf } from "../joining/invitation-text.ts";
import { type RotationProgress, progressForm, type Rotation, rotationForm } from "./rotation.ts";

const MARK = utf8("rotation/1\n");
const CONTEXT = "rotation";
const PROGRESS_MS = 3000;
const FETCH_MS = 10_000;
/** 128 bits are enough to name a key, and every member gossips it. */
const DIGEST_LENGTH = 32;

/** What a machine says about itself. A server has neither token nor `csr`, and a client agent has no `proof`. */
export interface MachineClaim {
  readonly token: string;
  /** For its next certificate. */
  readonly csr: string;
  /** The `proofOf` its name, with the digest of the CA that it holds. */
  readonly proof: string;
}

/** The signed part of a fetch. */
export interface FetchClaim extends MachineClaim {
  readonly node: string;
  readonly progress: RotationProgress;
  readonly exchangeKey: Uint8Array;
}

/** The reply to a fetch. */
export interface Parcel {
  readonly rotation: Rotation;
  /** For a client agent that needs a new one. */
  readonly certificate: SignedCertificate | null;
  /** The server's gossip address. */
  readonly member: string;
}

/** A signing request by the machine key serves as the signature. Its name is the digest of `fetch`. */
interface SignedFetch {
  readonly fetch: Uint8Array;
  readonly signature: string;
}

const signedForm = record<SignedFetch>({ fetch: bytes, signature: text });
const fetchForm = record<FetchClaim>({
  node: text,
  progress: progressForm,
  exchangeKey: bytes,
  token: text,
  csr: text,
  proof: text,
});

/** The encoded call, or null if the bytes are something else. An empty one asks for the server's progress. */
export const catchUpIn = (call: Uint8Array): Uint8Array | null =>
  equal(call.subarray(0, MARK.length), MARK) ? call.subarray(MARK.length) : null;

/** What the member tag and the roster hold of a public machine key. */
export const machineKeyDigest = (publicKey: string): string => digestOf(utf8(publicKey)).slice(0, DIGEST_LENGTH);

function decoded<T>(encoded: Uint8Array, form: Validator<T>): T {
  try {
    const value = decode(encoded) as T;
    if (form(value) === null) return value;
  } catch {
    // Reported below.
  }
  throw malformedCall();
}

const call = async (peers: Peers, address: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> =>
  decodeReply(await peers.call(address, ENROLL_PATH, concat([MARK, body]), timeoutMs));

/** Asks how far a server is. @throws OperationalError */
export const askProgress = async (peers: Peers, address: string): Promise<RotationProgress> =>
  decoded(await call(peers, address, new Uint8Array(0), PROGRESS_MS), progressForm);

/** Fetches a server's rotation. @param machineKey the private key @throws OperationalError */
export async function askRotation(
  peers: Peers,
  address: string,
  machineKey: string,
  asked: Omit<FetchClaim, "exchangeKey">,
): Promise<Parcel> {
  const pki = await loadPki();
  const exchange = await pki.startExchange();
  const fetch = encode({ ...asked, exchangeKey: exchange.publicKey });
  const signature = await pki.createRequest(machineKey, { commonName: digestOf(fetch) });
  const reply = await call(peers, address, encode({ fetch, signature }), FETCH_MS);
  const { exchangeKey, wrapped } = decoded(reply, record<Wrapped>({ exchangeKey: bytes, wrapped: bytes }));
  const plain = await pki.unwrap(await exchange.secretWith(exchangeKey), CONTEXT, wrapped);
  return decoded(plain, record<Omit<Parcel, "certificate">>({ rotation: rotationForm, member: text })) as Parcel;
}

interface Wrapped {
  readonly exchangeKey: Uint8Array;
  readonly wrapped: Uint8Array;
}

/** Reads a fetch. Nothing in it counts until its signature is checked against `digest`. @throws OperationalError */
export function readFetch(body: Uint8Array): FetchClaim & { readonly signature: string; readonly digest: string } {
  const { fetch, signature } = decoded(body, signedForm);
  return { ...decoded(fetch, fetchForm), signature, digest: digestOf(fetch) };
}

/** Encrypts the reply to a fetch. @throws OperationalError if the caller's key is invalid. */
export async function wrapParcel({ exchangeKey }: FetchClaim, parcel: Parcel): Promise<Wrapped> {
  const pki = await loadPki();
  const exchange = await pki.startExchange();
  const wrapped = await pki.wrap(await exchange.secretWith(exchangeKey), CONTEXT, encode(parcel));
  return { exchangeKey: exchange.publicKey, wrapped };
}
