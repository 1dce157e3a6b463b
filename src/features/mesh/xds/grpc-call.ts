// The seam between a runtime's gRPC listener and an xDS stream. Messages pass it without gRPC's frames.

/** The gRPC status codes with which a call can end. */
export const GRPC_STATUS = {
  ok: 0,
  invalidArgument: 3,
  permissionDenied: 7,
  resourceExhausted: 8,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** The client's side of one call, which the listener supplies. */
export interface GrpcCall {
  /** The header `x-consul-token`, or null. */
  readonly token: string | null;
  readonly address: string;
  /** Returns false if the client is slow. Nothing more should be sent until `drained`. */
  send(message: Uint8Array): boolean;
  end(status: keyof typeof GRPC_STATUS, message: string): void;
}

/** What the listener tells a stream. None of these throws. */
export interface GrpcHandler {
  receive(message: Uint8Array): void;
  drained(): void;
  /** The call is over, whoever ended it. It is called once. */
  closed(): void;
}
