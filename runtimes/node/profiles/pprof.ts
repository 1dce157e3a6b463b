// Writes profiles in the format that `go tool pprof` reads, a gzipped Protocol Buffers message. The field numbers are
// those of https://github.com/google/pprof/blob/main/proto/profile.proto.
import { gzipSync } from "node:zlib";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

/** A function in a stack, as the inspector describes it. Lines count from 0. */
export interface StackFrame {
  readonly functionName: string;
  readonly url: string;
  readonly lineNumber: number;
}

/** An amount that is attributed to a stack. The innermost frame comes first. */
export interface StackSample {
  readonly stack: readonly StackFrame[];
  readonly value: number;
}

/** What the values of a profile measure. */
export type ValueType = readonly [type: string, unit: string];

const PROFILE = { sampleType: 1, sample: 2, mapping: 3, location: 4, function: 5, string: 6, time: 9, duration: 10 };
const MAPPING_ID = 1;
/** `finish` empties it, so all fields share its buffer. */
const writer = new BinaryWriter();

/** Encodes a profile that ends now. */
export function encodeProfile(
  [type, unit]: ValueType,
  samples: readonly StackSample[],
  durationMs: number,
): Uint8Array<ArrayBuffer> {
  const fields: Uint8Array[] = [];
  const strings = new Map<string, number>();
  const string = (text: string): number => {
    if (!strings.has(text)) {
      strings.set(text, strings.size);
      fields.push(nested(PROFILE.string, Buffer.from(text)));
    }
    return strings.get(text) as number;
  };
  /** Each function has one location with the same ID. The values are encoded IDs. */
  const locations = new Map<string, Uint8Array>();
  const location = ({ functionName, url, lineNumber }: StackFrame): Uint8Array => {
    const key = `${url}:${lineNumber}:${functionName}`;
    if (!locations.has(key)) {
      const id = locations.size + 1;
      const line = lineNumber + 1;
      // pprof merges functions by name, so anonymous ones need distinct names.
      const name = string(functionName || `anonymous@${url.slice(url.lastIndexOf("/") + 1)}:${line}`);
      const file = string(url.replace(/^file:\/\//, ""));
      fields.push(nested(PROFILE.function, int(1, id), int(2, name), int(4, file), int(5, line)));
      fields.push(nested(PROFILE.location, int(1, id), int(2, MAPPING_ID), nested(4, int(1, id), int(2, line))));
      locations.set(key, writer.uint32(id).finish());
    }
    return locations.get(key) as Uint8Array;
  };
  string("");
  fields.push(nested(PROFILE.sampleType, int(1, string(type)), int(2, string(unit))));
  // Field 7 says that the names are included, so pprof does not look for an executable.
  fields.push(nested(PROFILE.mapping, int(1, MAPPING_ID), int(5, string("proconsul")), int(7, 1)));
  for (const { stack, value } of samples)
    fields.push(nested(PROFILE.sample, nested(1, ...stack.map(location)), int(2, value)));
  fields.push(int(PROFILE.time, (Date.now() - durationMs) * 1e6), int(PROFILE.duration, durationMs * 1e6));
  return new Uint8Array(gzipSync(Buffer.concat(fields)));
}

const int = (field: number, value: number): Uint8Array =>
  new BinaryWriter()
    .tag(field, WireType.Varint)
    .int64(BigInt(Math.round(value)))
    .finish();

const nested = (field: number, ...parts: Uint8Array[]): Uint8Array =>
  writer.tag(field, WireType.LengthDelimited).bytes(Buffer.concat(parts)).finish();
