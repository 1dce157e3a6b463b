// During a deployment, the Worker and its objects can disagree about whether ACLs are on. A sender with ACLs on leaves
// authorization to the receiver, and marks each request to say so. The mark is a path prefix.
import { OBJECT_PREFIX } from "./object-protocol.ts";
import type { ObjectStub } from "./object-state.ts";

/** Precedes the path of every request from a sender with ACLs on. */
export const ACL_MARK: string = `${OBJECT_PREFIX}acl`;
/** Carries the token of a marked request. It is percent-encoded, because `?token=` can hold any character. */
export const TOKEN_HEADER = "x-proconsul-token";

/** The token of a request from the Worker, or "". */
export const givenToken = (request: Request): string => decodeURIComponent(request.headers.get(TOKEN_HEADER) ?? "");

/** Returns a stub that marks its requests if ACLs are on. */
export function withAclMark(stub: ObjectStub, hasAcls: boolean): ObjectStub {
  if (!hasAcls) return stub;
  return {
    fetch(request) {
      const { origin, pathname, search } = new URL(request.url);
      return stub.fetch(new Request(origin + ACL_MARK + pathname + search, request));
    },
  };
}

/** Removes the mark. Returns a refusal if the sender disagrees about ACLs. */
export function unmarked(request: Request, hasAcls: boolean): Request | Response {
  const { url } = request;
  const pathAt = url.indexOf("/", "https://".length);
  if (url.startsWith(`${ACL_MARK}/`, pathAt) !== hasAcls)
    return new Response("The Worker and its object disagree about acl.enabled: retry after the deployment\n", {
      status: 503,
    });
  return hasAcls ? new Request(url.slice(0, pathAt) + url.slice(pathAt + ACL_MARK.length), request) : request;
}
