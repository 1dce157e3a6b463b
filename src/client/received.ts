// The types through which the transport works with the queues of `budget/` and the attempts of `failover/`.

/** A response, with its body unless that is a stream. */
export interface Received {
  response: Response;
  text: string | undefined;
  /** True if this is the reply to an earlier request, which showed that this one would fail too. */
  isBorrowed?: boolean;
  /** Which of several addresses sent it. */
  address?: string;
}

/** Whether Proconsul or Consul has refused the connection, before it read the request. */
export const isFull = ({ response, text }: Received): boolean =>
  response.status === 429 && !!text?.startsWith("Your IP is issuing too many");

/** Sends a request once, to this URL. */
export type Attempt = (url: string) => Promise<Received>;

/** A request that waits for its turn at a connection. `budget/queued-request.ts` implements it. */
export interface Queued {
  /** @param waitMs how long the agent may hold it, if it is a blocking query */
  send(url: string, waitMs: number, attempt: Attempt): Promise<Received>;
  /** Gives up its turns, even if `fetch` ignores an abort. */
  end(isAborted: boolean): void;
}

/** A request that has its token and its turn. */
export interface Ready {
  readonly url: string;
  /** Its signal aborts at the limit on silence. */
  readonly init: RequestInit & { signal: AbortSignal };
  /** Sends one request, and reads its reply unless that is a stream for the caller. */
  send(url: string, init: RequestInit, onProgress?: () => void): Promise<Received>;
  /** Whether the reply may be such a stream. */
  readonly mayStream: boolean;
}

/** A request that may take several attempts. `failover/` implements it. */
export interface Carried {
  readonly reply: Promise<Received>;
  /** Whether an attempt may have written, or still may. */
  readonly isInDoubt: boolean;
  /** The address to name if it has failed. */
  readonly address: string | undefined;
}
