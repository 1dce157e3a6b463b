// Says why a call to another agent has failed.
import type { Fault } from "../../doctor/facts.ts";
import { type Meaning, means } from "../../types/error-phrases.ts";
import { fullCodeOf, OperationalError } from "../../types/error.ts";

const CAUSES_MAX = 8;

/**
 * The first row that matches counts. `ours` lists what Proconsul's own error may mean. `system` is how the operating
 * system, a library or a gateway names the fault.
 */
const FAULTS: readonly { fault: Fault; ours: Meaning[]; system?: RegExp }[] = [
  { fault: "clock", ours: ["clock-skew"], system: /NOT_YET_VALID/ },
  { fault: "own-certificate", ours: ["own-certificate"] },
  { fault: "expired", ours: [], system: /HAS_EXPIRED/ },
  { fault: "authority", ours: ["peer-certificate"], system: /authority is not trusted/ },
  { fault: "key", ours: ["gossip-key"] },
  { fault: "refused", ours: [], system: /connection refused|ECONNREFUSED/ },
  // A rule on this machine that forbids the call gives one of the last three codes.
  { fault: "silent", ours: ["timeout", "no-answer"], system: /no such host|ETIMEDOUT|UNREACH|EINVAL|EACCES|EPERM/ },
  { fault: "foreign", ours: ["foreign-peer"], system: /Parse Error|it answered \d/ },
];

/** Outer layers wrap an error to say whether the call can be repeated, so its causes count too. */
export function faultOf(error: OperationalError): Fault {
  let { code, subcode } = error;
  let said = error.message;
  let cause = error.cause;
  for (let depth = 0; depth < CAUSES_MAX && cause instanceof Error; depth += 1, cause = cause.cause) {
    if (cause instanceof OperationalError) {
      code = cause.code;
      subcode ??= cause.subcode;
    } else if ("code" in cause) said += ` ${String(cause.code)}`;
  }
  const fullCode = fullCodeOf({ code, subcode });
  const row = FAULTS.find(({ ours, system }) => system?.test(said) || means(fullCode, error.message, ...ours));
  return row?.fault ?? "other";
}
