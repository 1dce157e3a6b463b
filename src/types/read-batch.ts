// The reply of `GET /v1/batch`, which answers several reads at once. See docs/watching.md.

/** The answer to one read of a batch. */
export interface BatchAnswer {
  /** The status that the read would get alone. 413 means that the answer does not fit: read it alone. */
  Status: number;
  /** The read's `X-Consul-` headers, by their names in lower case. */
  Headers: Record<string, string>;
  /** Identifies the body. Send it with the next read, and an equal body is left out. */
  Tag: string;
  /** Absent if the read came with this tag. */
  Body?: string;
}
