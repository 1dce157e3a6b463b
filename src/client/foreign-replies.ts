// Tells an agent's reply from a foreign one, such as that of a proxy without a route or a sign-in page.
//
// An agent's headers settle it. But old versions of Consul omit them on many routes, CORS may hide them, and mocks
// seldom have them. Such a reply is judged by whether an agent could have sent its body on that route.

/**
 * Whether a reply comes from something other than an agent. `route` is like "GET kv/a". `text` is trimmed, and
 * undefined for a stream.
 */
export type ForeignReplyTest = (route: string, response: Response, text: string | undefined) => boolean;

/** Returns the test for one address. It remembers which headers have come through from there. */
export function foreignReplyTest(): ForeignReplyTest {
  let hadPolicy = false;
  // CORS has let an index through, so it would not hide the next one.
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
    if ((redirected && isOutsideApi(url)) || type === "opaqueredirect" || (status < 400 && header("Location")))
      return true;

    // Servers send a date. Mocks do not, and CORS hides it along with the agent's headers.
    const showsHeaders = hadPolicy || !!header("Date");
    // It lacks even the header that old versions of Consul send.
    const isBare = showsHeaders && !/Accept-Encoding/i.test(header("Vary"));

    if (text === undefined) return isForeignStream(route, header, isBare);
    if (status === 404 && !reportsHealthByStatus(route))
      return text
        ? isForeignNotFound(route, text, showsHeaders || !!url)
        : isForeignEmptyNotFound(route, showsHeaders || hadIndex, isBare);
    if (!ok && isRefusal(status)) return isForeignRefusal(status, text, isBare);
    // Any other error is a failure, whoever sent it.
    if (!ok && !answersUnderError(route, status)) return false;
    if (!text) return isForeignEmptyReply(route, ok, isBare, hadPolicy);
    return (isBare && isPlaceholder(route, text, hadPolicy)) || !isAgentJson(route, text);
  };
}

/** An agent redirects only within its API. A sign-in page lies elsewhere. */
const isOutsideApi = (url: string): boolean => !/^[^?]*\/v1\//.test(url);

// Streams, which are judged before their body is read.

/** No stream of an agent is a page. Its log comes without the usual headers, but has no end, and so no length. */
function isForeignStream(route: string, header: (name: string) => string, isBare: boolean): boolean {
  if (/html/.test(header("Content-Type"))) return true;
  return isBare && (route === "GET snapshot" || (route === "GET agent/monitor" && !!header("Content-Length")));
}

// Replies with the status 404.

/** How agents word a 404. */
const MISSING =
  /^(unknown (service|check)|(Session id|Query|Config entry|Intention) .*not found|Invalid URL path|(Token|ServiceID) ")|ACL not| to delete$/i;
/** How proxies word one: as a page, as JSON, or with the name of the status. */
const STOCK_NOT_FOUND = /^[<{]|not found/i;
/** Routes on which a false "not found" would erase a replica or end a lock. */
const VITAL = /^\w+ (kv|session|health)/;
/** Routes that old versions of Consul have too. */
const OLD_ROUTES =
  /^\w+ (kv|session|txn|catalog|health|query|config|coordinate|connect|acl|status|event|snapshot$|agent\/(?!doctor|xds|version|authority))/;

/** There, a 404 is an answer like any other, and is judged by its JSON. */
const reportsHealthByStatus = (route: string): boolean => route.startsWith("GET agent/health");

/** A server must use an agent's words. A mock may use its own, except on a vital route. */
const isForeignNotFound = (route: string, text: string, isFromServer: boolean): boolean =>
  !MISSING.test(text) && (VITAL.test(route) || isFromServer || STOCK_NOT_FOUND.test(text));

/** On a vital route, an agent adds an index. On others, this is how old versions of Consul say that they lack one. */
const isForeignEmptyNotFound = (route: string, wouldShowIndex: boolean, isBare: boolean): boolean =>
  VITAL.test(route) ? wouldShowIndex : isBare && OLD_ROUTES.test(route);

// Other errors.

/** An agent refuses in plain text, never with a page or with JSON. */
const PAGE_OR_JSON = /^[<{]/;
/** How proxies word a refusal. An agent says more. */
const STOCK_REFUSAL = /^(\d+ )?(Forbidden|Unauthorized|RBAC|Method Not|$)/i;

/** A redirect that was not followed, or a verdict on the request, such as 403. */
const isRefusal = (status: number): boolean => status < 408 && status !== 404;

/** A bad request stays bad, whoever says so. A redirect needs an agent's headers. */
const isForeignRefusal = (status: number, text: string, isBare: boolean): boolean =>
  status !== 400 && (PAGE_OR_JSON.test(text) || (isBare && (status < 400 || STOCK_REFUSAL.test(text))));

/** Only these routes answer with JSON under an error's status: a failed transaction, and reports of health. */
const answersUnderError = (route: string, status: number): boolean =>
  (status === 409 ? /^PUT txn/ : /^GET (agent\/health|operator\/(backup|auto))/).test(route);

// Answers that say nothing.

/** Writes whose reply is empty. */
const EMPTY = /^[PD]\w+ (agent\/|query\/|coordinate|snapshot$|connect\/ca|operator\/(keyring|raft\/peer))/;
/** Routes whose callers can do nothing with an empty reply, even a mock's. */
const NEVER_EMPTY = /^GET (?!agent\/health)|^\w+ (kv|txn|session\/(create|renew))/;
/** Routes on which it is too costly to believe empty JSON without any header: writes, keys and health. */
const NEVER_BARE = /^(P|GET (kv|health))/;

/** An empty body shows nothing of its sender, so headers decide. A mock may give one where an agent would not. */
const isForeignEmptyReply = (route: string, ok: boolean, isBare: boolean, hadPolicy: boolean): boolean =>
  EMPTY.test(route) ? hadPolicy && isBare : isBare || (ok && NEVER_EMPTY.test(route));

/** A catch-all route answers with JSON that fits almost anywhere. So it needs a header, if agents here send them. */
const isPlaceholder = (route: string, text: string, hadPolicy: boolean): boolean =>
  /^(\[]|{}|null)$/.test(text) && (hadPolicy || NEVER_BARE.test(route));

// Answers in JSON.

/** Routes that answer with a list. */
const LISTS = /^GET (kv|health|status\/peers|batch)|^PUT session\/renew/;
/** Routes that answer with true or false. */
const BOOLEANS = /^[PD]\w+ (kv|catalog)|^GET status\/ready/;
/** Writes whose outcome is in one of a few fields. */
const OUTCOMES = /^PUT (txn|session\/create)/;
/** Reads whose fields have names that users choose. */
const MAPS = /^GET (agent\/(services|checks)|catalog\/services|acl\/templated-policies|connect\/intentions\/match)$/;
/** Reads whose objects do not follow the API's naming. */
const FREE_FORM = /^GET (internal|openapi)/;

function isAgentJson(route: string, text: string): boolean {
  try {
    return fits(route, JSON.parse(text));
  } catch {
    return false;
  }
}

/** Whether an agent could answer with this value. The routes on which most depends have a shape of their own. */
function fits(route: string, value: unknown): boolean {
  if (LISTS.test(route)) return isList(value);
  if (BOOLEANS.test(route)) return typeof value === "boolean";
  if (OUTCOMES.test(route)) return hasField(value, /^(Results|Errors|ID)$/);
  if (route === "GET status/leader") return typeof value === "string";
  // No other read answers with a plain value, and a write only with true or false.
  if (typeof value !== "object") return typeof value === "boolean" && route[0] !== "G";
  const rows = Object.values(value ?? {});
  if (MAPS.test(route)) return rows.every((row) => !row || isList(row) || isRecord(row));
  return !rows.length || isList(value) || isRecord(value) || FREE_FORM.test(route);
}

const isList = (value: unknown): boolean =>
  Array.isArray(value) && value.every((row) => typeof row === "string" || isRecord(row));

/** The API's fields begin with a capital, but for one. Some gateways' errors do too, with their `Message`. */
const isRecord = (value: unknown): boolean => hasField(value, /^(?!Message$)[A-Z]|^xDS$/);

const hasField = (value: unknown, name: RegExp): boolean => Object.keys(value ?? {}).some((key) => name.test(key));
