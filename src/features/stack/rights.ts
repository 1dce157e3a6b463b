// Asks the agent what the token may do. A read alone cannot tell: a list leaves out what the token may not see, and for
// the anonymous token does not even say so.
import type { Need } from "../../acl/rights.ts";
import { ClientError, type Transport } from "../../client/transport.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import { quote } from "../../util/quote.ts";
import { isAclOff } from "./kinds/acl.ts";
import { mapReads } from "./kinds/kind.ts";

const QUESTIONS_MAX = 64;
const NAMED_MAX = 5;
/** A name that no ACL rule is expected to have, so only a rule for all names allows it. */
const ANY_NAME = "zz-any-name-zz";

/** The right to read everything of one resource. */
export const toReadAll = (resource: Need["resource"]): Need => ({ resource, name: ANY_NAME, access: "read" });

function wordsFor({ resource, name, access }: Need): string {
  if (resource === "acl" || resource === "mesh") return `${resource} ${access}`;
  const target = name === ANY_NAME ? '_prefix ""' : ` ${quote(name)}`;
  return resource === "intention" ? `service${target} intentions ${access}` : `${resource}${target} ${access}`;
}

/** The rights that the token lacks, in words, or "". */
export async function lackedRights(api: Transport, needs: readonly Need[]): Promise<string> {
  const distinct = [...new Map(needs.map((need) => [wordsFor(need), need]))];
  const batches = Array.from({ length: Math.ceil(distinct.length / QUESTIONS_MAX) }, (_, at) =>
    distinct.slice(at * QUESTIONS_MAX, (at + 1) * QUESTIONS_MAX),
  );
  const ask = async (batch: typeof distinct): Promise<string[]> => {
    const body = batch.map(([, { resource, name, access }]) => ({ Resource: resource, Segment: name, Access: access }));
    try {
      const answers = await api.write<{ Allow: boolean }[]>("POST", "internal/acl/authorize", {}, {}, body);
      return batch.filter((_, at) => !answers[at]!.Allow).map(([words]) => words);
    } catch (error) {
      // Before Consul 1.10, the operator's right stood for the mesh's.
      const isOld = errorMeans(error, "mesh-resource-unknown");
      if (!isOld) throw error;
      return ask(
        batch.map(([words, need]) => [words, need.resource === "mesh" ? { ...need, resource: "operator" } : need]),
      );
    }
  };
  const lacked = await mapReads(batches, ask).then(
    (lists) => lists.flat(),
    (error: unknown) => {
      // An old Consul lacks this route.
      if (isAclOff(error) || (error instanceof ClientError && [404, 501].includes(error.status))) return [];
      throw error;
    },
  );
  const more = lacked.length - NAMED_MAX;
  return lacked.slice(0, NAMED_MAX).join(", ") + (more > 0 ? `, and ${more} more` : "");
}
