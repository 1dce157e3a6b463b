// A minimal client for the gRPC health checking protocol (https://grpc.io/docs/guides/health-checking/). A message
// consists of a compression flag byte, a 4-byte length and a protobuf body.
import { concat, utf8 } from "../util/bytes.ts";
import type { CheckOutcome } from "./alias.ts";

/** The path of the gRPC method. */
export const HEALTH_METHOD = "/grpc.health.v1.Health/Check";

const HEAD_BYTES = 5;
/** Protobuf tags. Each message has one field: a string in the request, and a number in the response. */
const SERVICE_FIELD = 0x0a;
const STATUS_FIELD = 0x08;
const SERVING = 1;
const STATUSES = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

/** Encodes a health request for `service`. An empty name checks the whole server. */
export function healthRequest(service: string): Uint8Array {
  const name = utf8(service);
  const field = name.length === 0 ? [] : [SERVICE_FIELD, ...varint(name.length)];
  const length = field.length + name.length;
  const head = new Uint8Array(HEAD_BYTES);
  new DataView(head.buffer).setUint32(1, length);
  return concat([head, Uint8Array.from(field), name]);
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}

/**
 * Interprets a response: SERVING is passing, and anything else is critical.
 * @param headers the response's headers and trailers.
 * @param target the target as written in the check definition.
 */
export function healthOutcome(
  target: string,
  headers: Readonly<Record<string, string>>,
  body: Uint8Array,
): CheckOutcome {
  const failed = (why: string): CheckOutcome => ({ status: "critical", output: `gRPC check ${target}: ${why}` });
  const { ":status": http = "", "grpc-status": code, "grpc-message": message = "" } = headers;
  if (code === undefined) return failed(`no gRPC server: HTTP status ${http}`);
  if (code !== "0") return failed(`error ${code}${message === "" ? "" : `: ${message}`}`);
  const status = statusIn(body);
  if (status !== SERVING) return failed(STATUSES[status] ?? `status ${status}`);
  return { status: "passing", output: `gRPC check ${target}: success` };
}

/** Finds the status among any other fields. Protobuf omits it if it is zero. */
function statusIn(body: Uint8Array): number {
  let at = HEAD_BYTES;
  const number = (): number => {
    let value = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80 && shift < 70; shift += 7) {
      byte = body[at++] ?? 0;
      value += (byte & 0x7f) * 2 ** shift;
    }
    return value;
  };
  let status = 0;
  // A second message starts with a zero, which is no tag.
  for (let tag = number(); tag !== 0; tag = number()) {
    const type = tag % 8;
    const value = type === 0 || type === 2 ? number() : 0;
    if (tag === STATUS_FIELD) status = value;
    at += [0, 8, value, 0, 0, 4][type] ?? body.length;
  }
  return status;
}
