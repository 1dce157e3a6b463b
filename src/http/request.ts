// The API's view of an HTTP request: the raw target, headers by name, and a size-limited body. The Node runtime builds
// it directly, avoiding the cost of a web `Request`. `web-request.ts` builds it from a `Request`.

/** The address of a client on the network whose own address is not known. No rule trusts it. */
export const UNKNOWN_ADDRESS = "unknown";

export interface HttpRequest {
  readonly method: string;
  /**
   * The path and query as sent. The app normalises it, so routing and permissions see the same path on every runtime.
   * Non-ASCII characters are either percent-encoded or decoded text, never one character per byte.
   */
  readonly target: string;
  /** The client's address without port, or `UNKNOWN_ADDRESS`. It is "" where there are no addresses. */
  readonly remoteAddress: string;
  /** The value of a header, by lower-case name; null when absent. */
  header(name: string): string | null;
  /**
   * Reads the whole body.
   * @throws OperationalError `payload-too-large` as soon as it exceeds `limitBytes`, regardless of Content-Length.
   */
  body(limitBytes: number): Promise<Uint8Array>;
  /** How much of the body the listener holds so far, if it knows. */
  readonly bufferedBytes?: number | undefined;
  /** Streams the body instead, with the same errors. Absent or undefined if the runtime cannot do that. */
  chunks?(limitBytes: number): AsyncIterator<Uint8Array> | undefined;
  /**
   * Calls `gone` once if the client leaves before the reply, or has left. Returns a function that unsubscribes.
   * @param isHint also report a client that has closed its sending side. It may still read, so it gets its reply.
   */
  onGone(gone: () => void, isHint?: boolean): () => void;
  /**
   * Like `onGone` with a hint, but it never touches the connection, and reports the end of the client's input at once.
   * Without it, a request that waits under overload is never dropped.
   */
  onHangUp?(listener: () => void): (() => void) | undefined;
  /** An overloaded listener sets this if it has read later requests first, which may have replaced this one. */
  isOutOfOrder?: boolean | undefined;
}
