// The code in this folder talks to the APIs of clouds, as for cloud auto-join. `CloudHost` is everything that it uses
// from the computer that it runs on. Tests replace all of it.
import { OperationalError } from "../../src/types/error.ts";
import { withoutOwnSecret } from "../../src/util/shown-path.ts";

/** TLS settings for one request, in PEM. */
export interface CloudTls {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly serverName?: string | undefined;
  readonly insecure?: boolean | undefined;
}

/** A request to a cloud's API. */
export interface CloudRequest {
  readonly url: string;
  /** Defaults to POST if there is a body, and to GET otherwise. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly tls?: CloudTls;
  /** Overrides the proxy in the environment. */
  readonly proxy?: string | undefined;
  /** Requests to a metadata service bypass proxies and time out sooner. */
  readonly isMetadata?: boolean;
}

/** The environment, files, programs and network of a machine. */
export interface CloudHost {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly home: string;
  /** Epoch milliseconds. */
  wall(): number;
  /** Follows no redirects, because requests carry credentials. */
  fetch(request: CloudRequest): Promise<{ status: number; body: string }>;
  /** Returns null if the file does not exist. */
  readFile(path: string): Promise<string | null>;
  /** Returns a program's standard output. Rejects if it fails. @param env added to the environment */
  run(program: string, args: readonly string[], env?: Readonly<Record<string, string>>): Promise<string>;
}

/** Throws an error that is safe to log. The message must not contain secrets. */
export function fail(message: string): never {
  throw new OperationalError("unreachable", message);
}

/** Reads a file that must exist, without surrounding whitespace. */
export async function readRequired(host: CloudHost, path: string): Promise<string> {
  return (await host.readFile(path))?.trim() ?? fail(withoutOwnSecret(`the file ${path} does not exist`, path));
}

/** Parses a JSON object. The parser's own error is dropped, because it quotes the text. */
export function parseJson<T>(text: string, source: string): T {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === "object" && value !== null) return value as T;
  } catch {
    // Reported below.
  }
  return fail(`${source} is not a JSON object`);
}
