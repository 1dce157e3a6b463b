// Types for the part of Cloudflare's API that this folder uses, to avoid depending on a types package:
// https://developers.cloudflare.com/durable-objects/api/

/** A bound parameter or a column value. */
export type SqlValue = ArrayBuffer | Uint8Array | string | number | null;

/** The result rows of a statement. Read them before any `await`. */
export interface SqlCursor extends Iterable<Record<string, SqlValue>> {
  toArray(): Record<string, SqlValue>[];
  /** Yields each row as an array, without column names. */
  raw(): IterableIterator<SqlValue[]>;
  readonly rowsWritten: number;
  readonly rowsRead: number;
}

/** The object's SQLite: synchronous. */
export interface SqlStorage {
  exec(query: string, ...bindings: SqlValue[]): SqlCursor;
  readonly databaseSize: number;
}

/** The object's storage. Writes with no `await` between them are atomic, and output waits until they are durable. */
export interface DurableStorage {
  readonly sql: SqlStorage;
  /** Runs a transaction, and rolls it back if `run` throws. */
  transactionSync<T>(run: () => T): T;
  /** Epoch milliseconds; null when no alarm is set. */
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
  deleteAlarm(): Promise<void>;
}

/** What Cloudflare passes to an alarm's handler. */
export interface AlarmInfo {
  /** Epoch milliseconds. Older runtimes lack it. */
  readonly scheduledTime?: number;
}

/** An object's end of a WebSocket. */
export interface ObjectSocket {
  /** 1 while it is open. */
  readonly readyState: number;
  /** @throws when it is not open */
  send(data: string | ArrayBuffer | Uint8Array): void;
  close(code?: number, reason?: string): void;
  /** Stores up to 16 KiB that survive the object's sleep. */
  serializeAttachment(attachment: unknown): void;
  deserializeAttachment(): unknown;
}

/** An object's own state. */
export interface ObjectState {
  readonly storage: DurableStorage;
  readonly id: { readonly name?: string; readonly jurisdiction?: string | undefined };
  /** Accepts a socket in a way that lets the object sleep while it is open. */
  acceptWebSocket(socket: ObjectSocket, tags?: string[]): void;
  /** Returns the accepted sockets, optionally filtered by tag. */
  getWebSockets(tag?: string): ObjectSocket[];
  getTags(socket: ObjectSocket): string[];
  setWebSocketAutoResponse(pair: AutoResponse): void;
  getWebSocketAutoResponseTimestamp(socket: ObjectSocket): Date | null;
  /** Ends this instance. The next event creates a new one. */
  abort(reason?: string): void;
}

/** The end of a socket that a Worker has opened to an object. */
export interface WorkerSocket extends EventTarget {
  /** The type in which binary messages are delivered. Set it before `accept`. */
  binaryType: string;
  /** Starts receiving messages. */
  accept(): void;
  send(data: string): void;
  close(code?: number, reason?: string): void;
}

/** A Worker's handle to an object. */
export interface ObjectStub {
  fetch(request: Request): Promise<Response>;
}

/** The objects of one class, by name. */
export interface ObjectNamespace {
  idFromName(name: string): unknown;
  jurisdiction?(name: never): Pick<ObjectNamespace, "idFromName">;
  get(id: unknown, options?: { locationHint?: string }): ObjectStub;
}

/** A text message that Cloudflare answers automatically, and the reply. */
export interface AutoResponse {
  readonly request: string;
}

/** The binding of an R2 bucket. */
export interface BoundBucket {
  get(key: string): Promise<{ arrayBuffer(): Promise<ArrayBuffer> } | null>;
  head(key: string): Promise<object | null>;
  /** Returns null if the condition fails. */
  put(key: string, value: Uint8Array, options?: { onlyIf: Headers }): Promise<object | null>;
  delete(keys: string[]): Promise<void>;
  list?(options: { prefix: string; delimiter: string; cursor?: string }): Promise<{
    objects: { key: string }[];
    delimitedPrefixes: string[];
    truncated: boolean;
    cursor?: string;
  }>;
}
