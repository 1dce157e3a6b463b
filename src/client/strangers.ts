// Tells an agent's reply from that of a stranger, such as a proxy without a route or a sign-in page.
//
// An agent's headers settle it. But old versions of Consul omit them on many routes, CORS may hide them, and mocks
// seldom have them. Such a reply is judged by whether an agent could have sent its body on that route.

/** Routes that old versions of Consul have too. */
const OLD_ROUTES =
  /^\w+ (kv|session|txn|catalog|health|query|config|coordinate|connect|acl|status|event|snapshot$|agent\/(?!doctor|xds|version|authority))/;
/** How agents word a 404. */
const MISSING =
  /^(unknown (service|check)|(Session id|Query|Config entry|Intention) .*not found|Invalid URL path|(Token|ServiceID) ")|ACL not| to delete$/i;
/** Writes whose reply is empty. */
const EMPTY = /^[PD]\w+ (agent\/|query\/|coordinate|snapshot$|connect\/ca|operator\/(keyring|raft\/peer))/;
/** Routes whose callers can do nothing with an empty reply, even a mock's. */
const NEVER_EMPTY = /^GET (?!agent\/health)|^\w+ (kv|txn|session\/(create|renew))/;
/** Reads whose fields have names that users choose. */
const MAPS = /^GET (agent\/(services|checks)|catalog\/services|acl\/templated-policies|connect\/intentions\/match)$/;
/** How proxies word a refusal. An agent says more. */
const STOCK = /^(\d+ )?(Forbidden|Unauthorized|RBAC|Method Not|$)/i;

const hasField = (value: unknown, name: RegExp): boolean => Object.keys(value ?? 0).some((key) => name.test(key));
/** The API's fields begin with a capital, but for one. Some gateways' errors do too. */
const isRecord = (value: unknown): boolean => hasField(value, /^(?!Message$)[A-Z]|^xDS$/);
const isList = (value: unknown): boolean =>
  Array.isArray(value) && value.every((row) => typeof row === "string" || isRecord(row));

/** Whether an agent could answer with this JSON. */
function fits(route: string, value: unknown): boolean {
  if (/^GET (kv|health|status\/peers|batch)|^PUT session\/renew/.test(route)) return isList(value);
  if (/^[PD]\w+ (kv|catalog)/.test(route)) return value === !!value;
  if (/^PUT (txn|session\/create)/.test(route)) return hasField(value, /^(Results|Errors|ID)$/);
  if (route === "GET status/leader") return typeof value === "string";
  if (typeof value !== "object") return value === !!value && route[0] !== "G";
  const rows = Object.values(value ?? 0);
  if (MAPS.test(route)) return rows.every((row) => !row || isList(row) || isRecord(row));
  return !rows.length || isList(value) || isRecord(value) || /^GET (internal|openapi)/.test(route);
}

/** Whether a reply is a stranger's. `route` is like "GET kv/a". `text` is trimmed, and undefined for a stream. */
export type ForeignReplyTest = (route: string, response: Response, text: string | undefined) => boolean;

/** Returns the test for one address. It remembers which headers have come through from there. */
export function foreignReplyTest(): ForeignReplyTest {
  let hadPolicy = false;
  let hadIndex = false;
  return (route, { ok, status, headers, type, redirected, url }, text) => {
    const header = (name: string): string => headers?.get(name) ?? "";
    if (header("X-Consul-Default-Acl-Policy")) {
      hadPolicy = true;
      return false;
    }
    if (header("X-Consul-Index")) {
      hadIndex ||= type === "cors";
      return false;
    }
    if (redirected && !/^[^?]*\/v1\//.test(url)) return true;
    // Servers send a date. Mocks do not, and CORS hides it along with the agent's headers.
    const showsHeaders = hadPolicy || !!header("Date");
    // Old versions of Consul send at least this.
    const isBare = showsHeaders && !/Accept-Encoding/i.test(header("Vary"));
    if (text === undefined) {
      if (/html/.test(header("Content-Type"))) return true;
      // An agent's log comes without its usual headers, but it has no end.
      return isBare && (route === "GET snapshot" || (route === "GET agent/monitor" && !!header("Content-Length")));
    }
    if (status === 404 && !route.startsWith("GET agent/health")) {
      const isVital = /^\w+ (kv|session|health)/.test(route);
      // A mock may use words of its own, except where a mistake would erase a replica or end a lock.
      if (text) return !MISSING.test(text) && (isVital || showsHeaders || !!url || /^[<{]|not found/i.test(text));
      if (isVital) return showsHeaders || hadIndex;
      // On other routes, this is how old versions of Consul say that they lack one.
      return isBare && OLD_ROUTES.test(route);
    }
    if (!ok && status < 408 && status !== 404)
      // A bad request stays bad, whoever says so.
      return status !== 400 && (/^[<{]/.test(text) || (isBare && (status < 400 || STOCK.test(text))));
    // Only these routes answer with JSON under an error's status.
    if (!ok && !(status === 409 ? /^PUT txn/ : /^GET (agent\/health|operator\/(backup|auto))/).test(route))
      return false;
    // An empty answer shows nothing of its sender. A mock may give one where an agent would not.
    if (!text) return EMPTY.test(route) ? hadPolicy && isBare : isBare || (ok && NEVER_EMPTY.test(route));
    if (isBare && /^(\[]|{}|null)$/.test(text) && (hadPolicy || /^(P|GET (kv|health))/.test(route))) return true;
    try {
      return !fits(route, JSON.parse(text));
    } catch {
      return true;
    }
  };
}
