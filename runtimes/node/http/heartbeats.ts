// Recognizes the requests that keep a lock or a service alive. All apps of a machine share one address, so one that
// uses up its connections must not silence the others.

const HEARTBEAT = /^PUT \/v1\/(?:session\/renew|agent\/check\/(?:pass|warn|fail|update))\//;
const LINE_START_BYTES = 32;

/** True for the renewal of a session, or the update of a TTL check. */
export const isHeartbeat = (method: string | undefined, target: string | undefined): boolean =>
  HEARTBEAT.test(`${method} ${target}`);

/** The same, for the first bytes of a request. */
export const beginsHeartbeat = (bytes: Buffer): boolean =>
  HEARTBEAT.test(bytes.toString("latin1", 0, LINE_START_BYTES));
