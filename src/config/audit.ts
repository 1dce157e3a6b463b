// The `audit` block, with Consul Enterprise's keys:
// https://developer.hashicorp.com/consul/docs/monitor/log/audit
import { type Decoded, int, map, object, string } from "../util/decode-json.ts";
import { nsPerMs, parseDuration } from "../util/duration.ts";
import { quote } from "../util/quote.ts";
import { reasonOf } from "../util/error-reason.ts";
import { blocks } from "./definitions/definition-decoder.ts";
import type { RowContext } from "./settings/row.ts";

/** Where a log file is, and when it is rotated. */
export interface RotatedFileOptions {
  path: string;
  /** The permissions of a new file. */
  mode: number;
  /** 0 for no limit. */
  rotateBytes: number;
  /** 0 for 24 hours. */
  rotateDurationMs: number;
  /** 0 keeps all rotated files, and a negative number keeps none. */
  rotateMaxFiles: number;
}

const sinkFields = object(
  {
    type: string,
    format: string,
    delivery_guarantee: string,
    path: string,
    mode: string,
    rotate_duration: string,
    rotate_bytes: int,
    rotate_max_files: int,
  },
  { strict: true },
);
const namedSinks = map(blocks(sinkFields));
const ONLY_VALUES = [
  ["type", "file"],
  ["format", "json"],
  ["delivery_guarantee", "best-effort"],
] as const;

/** The files of the audit log, or none if it is off. Adds any errors to the reader. */
export function auditSinksOf({ reader }: RowContext): RotatedFileOptions[] {
  if (!reader.bool("audit.enabled")) return [];
  try {
    // A later file replaces a sink with the same name.
    const byName = new Map(reader.objects("audit.sink").flatMap((block) => Object.entries(namedSinks(block, ""))));
    const sinks = [...byName.values()].flat().map(sinkOf);
    if (sinks.length === 0) throw new Error('audit.enabled needs one, such as sink "main" { path = "audit.json" }');
    if (new Set(sinks.map(({ path }) => path)).size < sinks.length) throw new Error("two sinks have the same path");
    return sinks;
  } catch (error) {
    reader.errors.push(`audit.sink: ${reasonOf(error)}`);
    return [];
  }
}

function sinkOf(sink: Decoded<typeof sinkFields>): RotatedFileOptions {
  const { path, rotate_bytes: rotateBytes, rotate_max_files: rotateMaxFiles } = sink;
  for (const [key, only] of ONLY_VALUES)
    if ((sink[key] || only) !== only) throw new Error(`${key} must be ${quote(only)}, not ${quote(sink[key])}`);
  if (path === "" || path.endsWith("/")) throw new Error("path must name a file");
  const mode = sink.mode || "0600";
  if (!/^0?[0-7]{3}$/.test(mode)) throw new Error(`mode must be octal, such as "0600", not ${quote(mode)}`);
  const rotateDurationMs = parseDuration(sink.rotate_duration || "24h") / nsPerMs;
  if (rotateDurationMs < 0 || rotateBytes < 0) throw new Error("rotate_duration and rotate_bytes cannot be negative");
  return { path, mode: Number.parseInt(mode, 8), rotateBytes, rotateDurationMs, rotateMaxFiles };
}
