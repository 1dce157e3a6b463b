// What the transport and the queues know of each other.

/** A response, with its body unless that is a stream. */
export interface Received {
  response: Response;
  text: string | undefined;
  /** True if this is the reply to an earlier request, which showed that this one would fail too. */
  isBorrowed?: boolean;
}

/** Whether Proconsul or Consul has refused the connection, before it read the request. */
export const isFull = ({ response, text }: Received): boolean =>
  response.status === 429 && !!text?.startsWith("Your IP is issuing too many");

/** Sends a request once, to this URL. */
export type Attempt = (url: string) => Promise<Received>;

/** A request that takes turns. `budget/queued-request.ts` implements it. */
export interface Queued {
  /** @param waitMs how long the agent may hold it, if it is a blocking query */
  send(url: string, waitMs: number, attempt: Attempt): Promise<Received>;
  /** Gives up its turns, even if `fetch` ignores an abort. */
  end(isAborted: boolean): void;
}
