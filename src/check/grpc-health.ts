// A minimal client for the gRPC health checking protocol (https://grpc.io/docs/guides/health-checking/). A message
// consists of a compression flag byte, a 4-byte length and a protobuf body.
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { concat } from "../util/bytes.ts";
import type { CheckOutcome } from "./alias.ts";

/** The path of the gRPC method. */
export const HEALTH_METHOD = "/grpc.health.v1.Health/Check";

const HEAD_BYTES = 5;
/** Each message has one field: the service in the request, and the status in the response. */
const FIELD = 1;
const SERVING = 1;
const STATUSES = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

/** Encodes a health request for `service`. An empty name checks the whole server. */
export function healthRequest(service: string): Uint8Array {
  const writer = new BinaryWriter();
  if (service !== "") writer.tag(FIELD, WireType.LengthDelimited).string(service);
  const message = writer.finish();
  const head = new Uint8Array(HEAD_BYTES);
  new DataView(head.buffer).setUint32(1, message.length);
  return concat([head, message]);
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
  if (status === null) return failed("the reply is not valid protobuf");
  if (status !== SERVING) return failed(STATUSES[status] ?? `status ${status}`);
  return { status: "passing", output: `gRPC check ${target}: success` };
}

/** Finds the status among any other fields of the first message. Protobuf omits it if it is zero. Null if malformed. */
function statusIn(body: Uint8Array): number | null {
  const length = body.subarray(1, HEAD_BYTES).reduce((sum, byte) => sum * 256 + byte, 0);
  const reader = new BinaryReader(body.subarray(HEAD_BYTES, HEAD_BYTES + length));
  let status = 0;
  try {
    while (reader.pos < reader.len) {
      const [field, type] = reader.tag();
      if (field === FIELD && type === WireType.Varint) status = reader.int32();
      else reader.skip(type, field);
    }
  } catch {
    return null;
  }
  return status;
}
