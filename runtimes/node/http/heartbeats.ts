// Recognizes the requests that keep a lock or a service alive, or a server behind its load balancer. All apps of a
// machine or a balancer share one address, so one that uses up its connections must not silence the others.

const HEARTBEAT =
  /^(?:GET|HEAD) \/v1\/status\/ready\b|^PUT \/v1\/(?:(?:session\/renew|agent\/check\/(?:pass|warn|fail|update))\/|(?:once\/)?catalog\/register\?heartbeat)/;
const LINE_START_BYTES = 40;

/** True for the renewal of a session, the update of a TTL check, a heartbeat to the catalog, or a readiness probe. */
export const isHeartbeat = (method: string | undefined, target: string | undefined): boolean =>
  HEARTBEAT.test(`${method} ${target}`);

/** The same, for the first bytes of a request. */
export const beginsHeartbeat = (bytes: Buffer): boolean =>
  HEARTBEAT.test(bytes.toString("latin1", 0, LINE_START_BYTES));
