// Charges ordinary HTTP requests to the memory limit of `client-memory.ts`, if they hold memory for long. These are
// blocking queries that wait in the object instead of the Worker, and large bodies from callers without rights, which
// are read before they are refused.
import type { Agent } from "../../../src/agent/agent.ts";
import type { Reply } from "../../../src/http/reply.ts";
import { givenToken } from "../acl-mismatch.ts";
import { type ClientMemory, callerClassOf, WATCHER_BYTES } from "./client-memory.ts";

/**
 * A body up to this size is not counted. A login fits in it, so callers without rights cannot block logins by using up
 * the memory that they share.
 */
const SMALL_BODY_BYTES = 16 * 1024;
/** The size that is assumed for a body without a Content-Length. */
const UNKNOWN_BODY_BYTES = 128 * 1024;

const isBlocking = (query: URLSearchParams): boolean =>
  /[1-9]/.test(query.get("index") ?? "") || Boolean(query.get("hash"));

/** Serves a request, or refuses it for lack of memory. */
export async function withinMemory(
  agent: Agent,
  memory: ClientMemory,
  request: Request,
  serve: () => Reply | Promise<Reply>,
): Promise<Reply | Response> {
  const isWatcher = request.method === "GET" && isBlocking(new URL(request.url).searchParams);
  if (request.method === "GET" && !isWatcher) return memory.lists.serve(agent, givenToken(request), serve);
  const bodyBytes = request.body === null ? 0 : Number(request.headers.get("content-length") ?? UNKNOWN_BODY_BYTES);
  if (!isWatcher && bodyBytes <= SMALL_BODY_BYTES) return serve();
  const share = {
    standing: await callerClassOf(agent, givenToken(request)),
    bytes: isWatcher ? WATCHER_BYTES : bodyBytes,
  };
  if (!isWatcher && (share.standing === "trusted" || share.standing === "public")) return serve();
  const refusal = memory.refusal(agent, share);
  if (refusal !== null) return refusal;
  memory.set(request, share);
  try {
    return await serve();
  } finally {
    memory.set(request, null);
  }
}
