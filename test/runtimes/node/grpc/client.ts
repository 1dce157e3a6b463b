// A bare gRPC call on `node:http2`, which can also send what no gRPC library would.
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";

export const ADS = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";

export function frame(message: Uint8Array | string, flag = 0, length: number = Buffer.byteLength(message)): Buffer {
  const head = Buffer.of(flag, 0, 0, 0, 0);
  head.writeUInt32BE(length, 1);
  return Buffer.concat([head, Buffer.from(message)]);
}

export interface BareCall {
  readonly stream: ClientHttp2Stream;
  /** The whole messages so far. */
  messages(): Buffer[];
  /** The gRPC status and its message, "HTTP 415", or "lost" if the call closed without either. */
  readonly ended: Promise<string>;
}

export function bareCall(session: ClientHttp2Session, headers: OutgoingHttpHeaders = {}): BareCall {
  const usual = { ":method": "POST", ":path": ADS, "content-type": "application/grpc", te: "trailers" };
  const stream = session.request({ ...usual, ...headers }, { endStream: false });
  const chunks: Buffer[] = [];
  stream.on("error", () => {}).on("data", (chunk: Buffer) => chunks.push(chunk));
  const ended = new Promise<string>((resolve) => {
    const read = ({
      "grpc-status": code,
      "grpc-message": message = "",
      ":status": http = "200",
    }: IncomingHttpHeaders) => {
      if (code !== undefined) resolve(`${code} ${decodeURIComponent(message as string)}`);
      else if (Number(http) !== 200) resolve(`HTTP ${http}`);
    };
    stream
      .on("response", read)
      .on("trailers", read)
      .on("close", () => resolve("lost"));
  });
  void ended.then(() => stream.writable && stream.end());
  const messages = (): Buffer[] => {
    const found = [];
    for (let rest = Buffer.concat(chunks); rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1);) {
      found.push(rest.subarray(5, 5 + rest.readUInt32BE(1)));
      rest = rest.subarray(5 + rest.readUInt32BE(1));
    }
    return found;
  };
  return { stream, messages, ended };
}
