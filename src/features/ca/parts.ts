// The CA's objects on each agent. Its actions get only the agent, so they look them up here.
import type { QueryOptions } from "../../rpc/answer.ts";
import type { Origin } from "../../rpc/request.ts";
import type { LeafCertificate } from "../../types/ca.ts";
import { assert } from "../../util/assert.ts";
import type { Introduction, EnrolmentReply } from "./enrolment-call.ts";
import type { ServerCa } from "./server-ca.ts";

interface ServerParts {
  readonly authority: ServerCa;
  readonly enrolment: { welcome(introduction: Introduction): Promise<EnrolmentReply> };
}

interface LeafCache {
  get(service: string, origin: Origin, read: QueryOptions): Promise<{ leaf: LeafCertificate; isCached: boolean }>;
}

/** Only servers have an entry. */
export const serverParts: WeakMap<object, ServerParts> = new WeakMap();
/** Every agent has an entry. */
export const leafCaches: WeakMap<object, LeafCache> = new WeakMap();

/** @throws AssertionError on a client agent. */
export function caOf(agent: object): ServerParts {
  const parts = serverParts.get(agent);
  assert(parts !== undefined, "a client agent has no service CA");
  return parts;
}
