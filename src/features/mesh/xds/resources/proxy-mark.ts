// An exposed HTTP check says which sidecar it means. One that is cut off from the agent may still listen on a port that
// now belongs to another service, and must not answer for that.
import { utf8 } from "../../../../util/bytes.ts";
import { fnv1a64 } from "../../../../util/fnv.ts";

/** The application does not get it. */
export const MARK_HEADER = "x-proconsul-sidecar";

/** The header's value. An ID may have characters that a header may not. */
export const proxyMark = (proxyId: string): string => fnv1a64(utf8(proxyId)).toString(16);
