// The checks that a service brings in Consul's fields `Check` and `Checks`.
import type { CheckDefinition } from "../types.ts";
import type { RegisteredService } from "./place.ts";

/** A service apart from its checks. */
export interface GivenChecks {
  readonly service: RegisteredService;
  /** The TTL check that the heartbeats report to. Empty if none was given. */
  readonly own: CheckDefinition;
  /** The checks for the agent to run. */
  readonly others: readonly CheckDefinition[];
}

/** Takes the checks out of a service. As in Consul, the names of the two fields may have any case. */
export function givenChecks(given: RegisteredService): GivenChecks {
  const fields = Object.entries(given);
  const isCheck = ([name]: [string, unknown]): boolean => /^checks?$/i.test(name);
  const checks = fields
    .filter(isCheck)
    .flatMap(([, value]) => (value ?? []) as CheckDefinition[])
    .filter((check) => Object.keys(check).length)
    // The heartbeats' check gets this ID anyway, so a check that names it counts as one without an ID.
    .map((check) => (check.CheckID === `service:${given.ID ?? given.Name}` ? { ...check, CheckID: undefined } : check));
  // The heartbeats go to a TTL check without an ID, since nobody else would know its ID and could update it.
  const own = checks.find(({ TTL, CheckID }) => TTL && !CheckID);
  return {
    service: Object.fromEntries(fields.filter((field) => !isCheck(field))) as RegisteredService,
    own: own ?? {},
    others: checks.filter((check) => check !== own),
  };
}
