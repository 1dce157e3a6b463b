// An exposed HTTP check reaches its service through a port of the sidecar, and says in a header which sidecar it means.
// A sidecar that is cut off from the agent may still listen on a port that has since gone to another service, and must
// not answer that service's check.
import { utf8 } from "../../../../util/bytes.ts";
import { fnv1a64 } from "../../../../util/fnv.ts";

/** The header that names the sidecar. The application does not get it. */
export const MARK_HEADER = "x-proconsul-sidecar";

/** The header's value. An ID may have characters that a header may not. */
export const proxyMark = (proxyId: string): string => fnv1a64(utf8(proxyId)).toString(16);
