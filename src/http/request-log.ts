// The debug log's line for each HTTP request. Whoever may read an agent may follow its log, so the line has nothing
// that gives access: no headers, no body, and no secret of the target.
import type { Agent } from "../agent/agent.ts";
import { andThen } from "../util/and-then.ts";
import { hidePasswords } from "../util/secrets.ts";
import { isWords } from "../util/shown-path.ts";
import { canonicalTarget, pathOf } from "./canonical-path.ts";
import { QueryString } from "./query-string.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

const HIDDEN = "<hidden>";
const TARGET_CHARS_MAX = 1024;
/** Only these parameters show their values, so that a new or a mistyped one cannot leak. */
const SHOWN =
  /^(?:dc|index|wait|stale|max_stale|consistent|cached|passing|tag|near|node-meta|peer|recurse|raw|keys|separator|cas|flags|ttl|enable|limit|kind|prefix|at|since|until|name|node|service|format|loglevel|pretty)$/;
/** The values of these are targets themselves. */
const NESTED = /^(?:of|read)$/;
/** A configured token can be any text, and is easily sent in place of its accessor. Old tools use the other paths. */
const TOKEN_PATH = /(\bacl\/(?:tokens?|info|clone|destroy)\/)(?!self$).+/is;
/** The ID of a session or of a prepared query is enough to use it. Its start still tells one from another. */
const UUID = /([\da-f]{8})(?:-[\da-f]{4}){3}-[\da-f]{12}/gi;
/** Apps keep their users' sessions under keys like this. */
const GENERATED = /[a-z\d]{20,}/gi;

/** Handles a request, and logs it when its reply begins. */
export function logged(
  { logs, platform }: Pick<Agent, "logs" | "platform">,
  request: HttpRequest,
  handle: () => Reply | Promise<Reply>,
): Reply | Promise<Reply> {
  // A closed connection no longer has an address.
  const { method, target, remoteAddress: from } = request;
  const startedMs = platform.now();
  return andThen(handle(), (reply) => {
    const latency = `${Number((platform.now() - startedMs).toFixed(3))}ms`;
    const fields = { method, url: shownTarget(target), from, status: reply.status, latency };
    logs.log("debug", "agent.http", "Request finished", fields);
    return reply;
  });
}

/** A target as it may be logged. The path is the one that is routed, so no other spelling shows a secret. */
export function shownTarget(target: string, isNested: boolean = false): string {
  const kept = target.slice(0, TARGET_CHARS_MAX);
  let path: string;
  try {
    // The cut may split an escape.
    const whole = pathOf(target);
    path = decodeURIComponent(isNested ? whole : canonicalTarget(whole, true)).slice(0, TARGET_CHARS_MAX);
  } catch {
    return "<invalid>";
  }
  const query = new QueryString(kept.slice(pathOf(kept).length + 1)).pairs.map(([name, value]) => {
    if (value === "") return isWords(name) ? name : HIDDEN;
    if (NESTED.test(name) && !isNested) return `${name}=(${shownTarget(value, true)})`;
    return `${isWords(name) ? name : HIDDEN}=${SHOWN.test(name) ? withoutIds(value) : HIDDEN}`;
  });
  const shown = withoutIds(path.replace(/\/{2,}/g, "/").replace(TOKEN_PATH, `$1${HIDDEN}`));
  return `${shown}${query.length > 0 ? "?" : ""}${query.join("&")}${kept === target ? "" : "..."}`;
}

const withoutIds = (text: string): string =>
  hidePasswords(text)
    .replace(UUID, `$1-${HIDDEN}`)
    .replace(GENERATED, (run) => (/^\d+$/.test(run) || isWords(run) ? run : HIDDEN));
