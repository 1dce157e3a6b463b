// Helpers shared by the service, check and proxy decoders: both spellings of field names, and Consul's error formats.
import { decode, DecodeError, type Decoder, list, madeOf } from "../../util/decode-json.ts";
import { invalid, OperationalError } from "../../types/error.ts";

/** Where a definition comes from: a request body, or a file read by the agent or by `services register`. */
export interface DefinitionOptions {
  source: "http" | "file";
  /** Set for the agent's own files, in which an unknown status of a check is only a warning. */
  warnings?: string[];
}

/** Accepts `EnableTagOverride` or `enable_tag_override`, ignoring case, and refuses unknown fields. */
export const strictFields: { strict: true; snakeCase: true } = { strict: true, snakeCase: true };

/** Decodes a list of blocks. In HCL, a single block counts as a list of one. */
export function blocks<T>(item: Decoder<T>): Decoder<T[]> {
  const many = list(item);
  return madeOf({ like: many }, (value, path) => {
    const one = typeof value === "object" && value !== null && !Array.isArray(value);
    return many(one ? [value] : value, path);
  });
}

/** An error in a definition from a file, with its location. */
export class DefinitionError extends OperationalError {
  /** The source object and key at fault. The key is "" for the whole object; null means the whole definition. */
  readonly at: { object: object; key: string } | null;
  constructor(message: string, at: DefinitionError["at"], cause?: unknown) {
    super("invalid-request", message, cause === undefined ? {} : { cause });
    this.at = at;
  }
}

/** Finds the source object and key that a decode error's path refers to, or null. */
function faultIn(raw: unknown, { path, value }: DecodeError): DefinitionError["at"] {
  const fold = (key: string): string => key.toLowerCase().replaceAll("_", "");
  const seek = (within: unknown, [name, ...rest]: readonly string[]): DefinitionError["at"] => {
    if (Array.isArray(within)) {
      for (const item of within as unknown[]) {
        const found = seek(item, name === undefined ? [] : [name, ...rest]);
        if (found !== null) return found;
      }
      return null;
    }
    if (typeof within !== "object" || within === null || name === undefined) return null;
    for (const [key, inner] of Object.entries(within)) {
      if (fold(key) !== fold(name)) continue;
      const found = rest.length === 0 ? null : seek(inner, rest);
      if (found !== null) return found;
      // Error paths have no list indexes, so search by value: the first item with this value is the one that failed.
      const isIt = inner === value || (Array.isArray(inner) && inner.includes(value));
      if (rest.length === 0 && isIt) return { object: within, key };
    }
    return null;
  };
  return seek(raw, path.split("."));
}

/** @throws OperationalError `invalid-request`. Requests get Consul's `Request decode failed: ...`. */
export function decodeDefinition<T>(decoder: Decoder<T>, raw: unknown, options: DefinitionOptions): T {
  try {
    return decode(decoder, raw);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const message = error.message + enterpriseSuffix(error.message);
    if (options.source === "http") throw invalid(`Request decode failed: ${message}`, error);
    throw new DefinitionError(message.replace(/^json: /, ""), faultIn(raw, error), error);
  }
}

/** Returns the suffix for an error about a Consul Enterprise field, or "" for other errors. */
export function enterpriseSuffix(message: string): string {
  const field = /unknown field "(namespace|partition)"$/i.exec(message)?.[1]?.toLowerCase();
  if (field === undefined) return "";
  return ` - ${field === "namespace" ? "Namespaces" : "Partitions"} are a Consul Enterprise feature`;
}

/** Joins several errors in Consul's multi-error format. */
export function faultList(faults: readonly string[]): string {
  const count = faults.length === 1 ? "1 error" : `${faults.length} errors`;
  return `${count} occurred:\n${faults.map((fault) => `\t* ${fault}\n`).join("")}\n`;
}
