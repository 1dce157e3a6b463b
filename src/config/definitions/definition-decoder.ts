// What the decoders of service, check and proxy definitions share: both spellings of every field, and Consul's words for
// what it refuses.
import { decode, DecodeError, type Decoder, list } from "../../util/decode.ts";
import { OperationalError } from "../../types/error.ts";

/** Where a definition comes from: a request's body, or a file of the agent or of `services register`. */
export interface DefinitionOptions {
  source: "http" | "file";
}

/** Fields as `EnableTagOverride` or `enable_tag_override`, whatever their case; unknown ones are refused. */
export const strictFields: { strict: true; snakeCase: true } = { strict: true, snakeCase: true };

/** A list of blocks; in HCL one block alone is a list of one. */
export function blocks<T>(item: Decoder<T>): Decoder<T[]> {
  const many = list(item);
  return (value, path) => {
    const one = typeof value === "object" && value !== null && !Array.isArray(value);
    return many(one ? [value] : value, path);
  };
}

/** What is wrong with a definition of a file, and the part of it that is meant. */
export class DefinitionError extends OperationalError {
  /** An object of the definition as it was given, and the key there, "" for all of it; null when it is the whole. */
  readonly at: { object: object; key: string } | null;
  constructor(message: string, at: DefinitionError["at"], cause?: unknown) {
    super("invalid-request", message, cause === undefined ? {} : { cause });
    this.at = at;
  }
}

/** The object and the key there that a decoder stumbled over, by the path it told; the last ones it can find. */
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
      // Of several items of a list the first with such a value was refused.
      const isIt = inner === value || (Array.isArray(inner) && inner.includes(value));
      if (rest.length === 0 && isIt) return { object: within, key };
    }
    return null;
  };
  return seek(raw, path.split("."));
}

/** @throws OperationalError `invalid-request`: for a request with Consul's `Request decode failed: ...`. */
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

/** What follows the error for a field of Consul Enterprise; "" for other errors. */
export function enterpriseSuffix(message: string): string {
  const field = /unknown field "(namespace|partition)"$/i.exec(message)?.[1]?.toLowerCase();
  if (field === undefined) return "";
  return ` - ${field === "namespace" ? "Namespaces" : "Partitions"} are a Consul Enterprise feature`;
}

/** The error for a definition that is refused. */
export function invalid(message: string, cause?: unknown): OperationalError {
  return new OperationalError("invalid-request", message, cause === undefined ? {} : { cause });
}

/** Several faults as one text, in the layout that Consul's answers have. */
export function faultList(faults: readonly string[]): string {
  const count = faults.length === 1 ? "1 error" : `${faults.length} errors`;
  return `${count} occurred:\n${faults.map((fault) => `\t* ${fault}\n`).join("")}\n`;
}
