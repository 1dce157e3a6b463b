// `auto_reload_config`: notices changes to configuration files and certificates. It polls, because file system events
// miss a replaced symbolic link, which is how Kubernetes and certbot install new certificates.
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { AgentConfig } from "../../../src/config/config-types.ts";

const POLL_MS = 1000;
/** Other files in a directory, such as a log, must not cause reloads. */
const WATCHED_NAME = /\.(?:hcl|json|pem|crt|cer)$/;

/** The files and directories that the TLS settings name. */
export const tlsPaths = ({ tls }: AgentConfig): string[] =>
  [tls.internalRpc, tls.https, tls.grpc]
    .flatMap(({ caFile, caPath, certFile, keyFile }) => [caFile || caPath, certFile, keyFile])
    .filter((path) => path !== "");

/** Watches files and directories for changes made after its construction. */
export class ConfigWatch {
  readonly #paths: () => readonly string[];
  #applied: string;
  #previous: string;

  constructor(paths: () => readonly string[]) {
    this.#paths = paths;
    this.#applied = this.#previous = this.#fingerprint();
  }

  /** Calls `changed` after each change. Returns a function that stops watching. */
  start(changed: () => void): () => void {
    const timer = setInterval(() => this.poll() && changed(), POLL_MS);
    return () => clearInterval(timer);
  }

  /** True once a change has been stable since the previous poll, so a certificate and its key are loaded together. */
  poll(): boolean {
    const current = this.#fingerprint();
    const isDue = current === this.#previous && current !== this.#applied;
    this.#previous = current;
    if (isDue) this.#applied = current;
    return isDue;
  }

  #fingerprint(): string {
    return [...new Set(this.#paths())].map((path) => fingerprint(path, true)).join();
  }
}

function fingerprint(path: string, lists: boolean): string {
  try {
    const info = statSync(path);
    if (!lists || !info.isDirectory()) return `${path} ${info.ino} ${info.size} ${info.mtimeMs} ${info.ctimeMs}`;
    const names = readdirSync(path).filter((name) => WATCHED_NAME.test(name));
    return names
      .map((name) => fingerprint(join(path, name), false))
      .sort()
      .join();
  } catch {
    // The reload reports why the path is unreadable.
    return `${path} unreadable`;
  }
}
