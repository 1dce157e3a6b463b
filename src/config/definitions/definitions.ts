// Reads services, checks and watches from configuration files. Errors give the file and line.
import { quote } from "../../util/quote.ts";
import { OperationalError } from "../../types/error.ts";
import type { RowContext } from "../settings/row.ts";
import { type ParsedCheck, checkError, decodeCheckDefinition } from "./check-definition.ts";
import { DefinitionError } from "./definition-decoder.ts";
import type { RawObject } from "../syntax/raw-value.ts";
import { decodeServiceDefinition, type ServiceDefinition } from "./service-definition.ts";
import type { SettingReader } from "../setting-reader.ts";
import { decodeWatchDefinition, type WatchDefinition } from "./watch-definition.ts";

/** Decodes `services`, adding any errors to the reader. */
export const servicesOf = ({ reader, warnings }: RowContext): ServiceDefinition[] =>
  decodeAll(reader, "services", "service", (raw) => {
    const service = decodeServiceDefinition(raw, { source: "file", warnings });
    for (const check of service.checks) runnable(reader, check);
    return service;
  });

/** Decodes `checks`. */
export const checksOf = ({ reader, warnings }: RowContext): ParsedCheck[] =>
  decodeAll(reader, "checks", "check", (raw) =>
    runnable(reader, decodeCheckDefinition(raw, { source: "file", warnings })),
  );

/** Decodes `watches`. */
export const watchesOf = ({ reader }: RowContext): WatchDefinition[] =>
  decodeAll(reader, "watches", "watch", (raw) => decodeWatchDefinition(raw, true));

/** Returns the check. Throws if it would run a script or a Docker command while script checks are disabled. */
function runnable(reader: SettingReader, check: ParsedCheck): ParsedCheck {
  const mayRun = reader.bool("enable_script_checks") || reader.bool("enable_local_script_checks");
  if (!mayRun && (check.type === "script" || check.type === "docker")) throw checkError(check, SCRIPTS_ARE_OFF);
  return check;
}

const SCRIPTS_ARE_OFF =
  "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true";

/** Applies `decode` to each definition. Errors are prefixed with the definition's kind and name. */
function decodeAll<T>(reader: SettingReader, path: string, kind: string, decode: (raw: RawObject) => T): T[] {
  const decoded: T[] = [];
  for (const raw of reader.objects(path)) {
    try {
      decoded.push(decode(raw));
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      const at = error instanceof DefinitionError ? error.at : null;
      const message = `${kind} ${quote(nameOf(raw))}: ${error.message}`;
      reader.errors.push(reader.places.told(message, at?.object ?? raw, at?.key));
    }
  }
  return decoded;
}

/** Returns a definition's name, falling back to its id or type. */
function nameOf(raw: RawObject): string {
  for (const wanted of ["name", "id", "checkid", "type"])
    for (const [key, value] of Object.entries(raw))
      if (key.toLowerCase().replaceAll("_", "") === wanted && value !== "" && typeof value !== "object")
        return String(value);
  return "";
}
