// The live holder of an agent's certificates, trusted roots and TLS settings. They come from files, and from `src` at
// run time. Each change replaces the whole state or fails without effect. Listeners and diallers read the state for
// every new connection, so a change never touches an open one.
import type { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import type { AgentConfig, TlsListener } from "../../../src/config/config-types.ts";
import type { AgentTrust, CertificateExpiry } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { tlsReason } from "../peers/dialler.ts";
import { LACKS_SIGNATURE, maySignHandshakes } from "./chain-rules.ts";
import { type KeyPair, keyPair, parseCertificates, readTlsFiles, type TlsFiles } from "./pem-files.ts";
import { AS_CONFIGURED, isRetired, type Revocations, trustedRoots } from "./revocations.ts";
import { protocolOptions } from "./versions-and-ciphers.ts";

/** A block of the `tls` settings. */
export type TlsBlock = "internalRpc" | "https";

/** What one block presents and trusts. */
export interface Profile extends TlsFiles {
  readonly settings: TlsListener;
  /** If `roots` is empty, these options trust the runtime's CAs and must not be used to verify an agent. */
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
}

interface Sources {
  readonly config: AgentConfig;
  readonly files: Readonly<Record<TlsBlock, TlsFiles>>;
  readonly issuedPair: KeyPair | null;
  readonly issuedRoots: readonly X509Certificate[];
  readonly trust: Revocations;
}

/** One immutable state of the holder. */
export type TlsState = Sources & Readonly<Record<TlsBlock, Profile>>;

/** Holds the current `TlsState`. Every change throws OperationalError if its input is invalid. */
export class Certificates {
  #state: TlsState;

  constructor(config: AgentConfig) {
    this.#state = stateOf({ config, files: filesOf(config), issuedPair: null, issuedRoots: [], trust: AS_CONFIGURED });
  }

  get state(): TlsState {
    return this.#state;
  }

  /** Returns a getter for a value that is computed once per state. */
  derive<T>(compute: (state: TlsState) => T): () => T {
    let cached: { state: TlsState; value: T } | null = null;
    return () => {
      if (cached?.state !== this.#state) cached = { state: this.#state, value: compute(this.#state) };
      return cached.value;
    };
  }

  /** Rereads and checks the files. Returns a function that puts them into use. */
  prepareReload({ tls: { internalRpc, https, verifyGossip } }: AgentConfig): () => void {
    const before = this.#state.config;
    const config = { ...before, tls: { ...before.tls, internalRpc, https, verifyGossip } };
    const files = filesOf(config);
    const next = (): TlsState => stateOf({ ...this.#state, config, files });
    next();
    return () => void (this.#state = next());
  }

  setCertificate(cert: string, key: string): void {
    const issuedPair = keyPair(cert, key, "the issued certificate", "the given key");
    this.#state = stateOf({ ...this.#state, issuedPair });
  }

  setRoots(roots: readonly string[]): void {
    const issuedRoots = roots.flatMap((pem) => parseCertificates(pem, "the given root"));
    if (issuedRoots.join() !== this.#state.issuedRoots.join()) this.#state = stateOf({ ...this.#state, issuedRoots });
  }

  setTrust({ authorities, retired, generation }: AgentTrust): void {
    const parsed = (all: readonly string[]): X509Certificate[] =>
      all.flatMap((pem) => parseCertificates(pem, "the given CA"));
    const trust = { authorities: parsed(authorities), retired: parsed(retired), generation };
    const textOf = (each: Revocations): string => Object.values(each).join(";");
    // A new state means new connections.
    if (textOf(trust) !== textOf(this.#state.trust)) this.#state = stateOf({ ...this.#state, trust });
  }

  hasRetiredRoot(): boolean {
    const { files, trust } = this.#state;
    return [...files.internalRpc.roots, ...files.https.roots].some((root) => isRetired(root, trust));
  }

  /**
   * Copies from another holder the roots and revocations that it got at run time, and its issued certificate if
   * `withPair`.
   */
  follow(other: Certificates, withPair: boolean): void {
    const { issuedRoots, trust } = other.state;
    const issuedPair = withPair ? other.state.issuedPair : null;
    const own = this.#state;
    if (issuedRoots !== own.issuedRoots || issuedPair !== own.issuedPair || trust !== own.trust)
      this.#state = stateOf({ ...own, issuedPair, issuedRoots, trust });
  }

  expiries(): CertificateExpiry[] {
    const found = new Map<string, CertificateExpiry>();
    for (const block of ["internalRpc", "https"] as const) {
      const { pair, settings } = this.#state[block];
      const { roots } = this.#state.files[block];
      const add = (kind: CertificateExpiry["kind"], file: string, { validFrom, validTo }: X509Certificate): void =>
        void found.set(`${kind} ${file}`, {
          kind,
          file,
          expiresAtMs: Date.parse(validTo),
          startsAtMs: Date.parse(validFrom),
        });
      if (pair === null) continue;
      add("cert", settings.certFile, pair.leaf);
      // A bundle may hold retired or renewed roots. Only the latest one that signed this chain matters.
      const top = parseCertificates(pair.cert, "").at(-1) as X509Certificate;
      const [issuer] = roots
        .filter((root) => root.subject === top.issuer)
        .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
      if (issuer !== undefined) add("ca", settings.caFile || settings.caPath, issuer);
    }
    return [...found.values()];
  }
}

const filesOf = ({ tls }: AgentConfig): Sources["files"] => ({
  internalRpc: readTlsFiles(tls.internalRpc),
  https: readTlsFiles(tls.https),
});

const stateOf = (sources: Sources): TlsState => ({
  ...sources,
  internalRpc: profileOf(sources, "internalRpc"),
  https: profileOf(sources, "https"),
});

function profileOf({ config, files, issuedPair, issuedRoots, trust }: Sources, block: TlsBlock): Profile {
  const settings = config.tls[block];
  const pair = files[block].pair ?? issuedPair;
  const roots = [...trustedRoots(files[block].roots, trust), ...issuedRoots];
  const options = {
    ...protocolOptions(settings),
    ...(pair === null ? {} : { cert: pair.cert, key: pair.key }),
    // As in Go, every certificate in `ca_file` is trusted, whether or not it is a root.
    ...(roots.length === 0 ? {} : { ca: roots.map(String), allowPartialTrustChain: true }),
  };
  try {
    return { settings, pair, roots, options, context: createSecureContext(options) };
  } catch (error) {
    const what = settings.certFile === "" ? "these settings" : `cert_file ${settings.certFile}`;
    const why = pair === null || maySignHandshakes(pair.leaf) ? tlsReason(error as Error) : LACKS_SIGNATURE;
    throw new OperationalError("refused", `tls: cannot use ${what}: ${why}`, { cause: error });
  }
}
