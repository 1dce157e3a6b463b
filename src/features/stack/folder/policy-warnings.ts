// The words in a policy that have no effect. A server accepts them, as Consul does, so they are only warnings.
import { hasNames } from "../../../acl/policy.ts";
import { foldKey } from "../../../acl/policy-text.ts";
import type { Resource } from "../../../acl/rights.ts";
import { parseHcl } from "../../../config/syntax/hcl.ts";
import { ConfigSyntaxError, labelledBlocks, Members, type RawDocument } from "../../../config/syntax/raw-value.ts";
import { quote } from "../../../util/quote.ts";
import { RULE_KINDS } from "../../page/access/check-rules.ts";
import type { FilePlace } from "../types.ts";
import { expectedNames, type Problems } from "./problems.ts";

const API_FIELDS = new Set(["id", "name", "description", "rules", "datacenters"]);
const ONLY_RULES = "a policy's text is only its rules. The file's name names it, and acl/policies.hcl has the rest";

/** @param rules a text that a server accepts. If `place` has a line, the text is a string that begins there. */
export function warnOfIgnored(rules: string, name: string, place: FilePlace, problems: Problems): void {
  const warn = (line: number | undefined, what: string): void =>
    problems.warn({ path: place.path, line: place.line || (line ?? 0) }, `policy ${quote(name)}: ${what}`);
  const members = new Members();
  let document: RawDocument;
  try {
    document = parseHcl(rules, { members });
  } catch (error) {
    if (!(error instanceof ConfigSyntaxError)) throw error;
    return warn(error.position.line, "its JSON is not finished, so its last rule may have no effect");
  }
  const { root, positions } = document;
  const ignored = (object: object, word: string, advice: string): void =>
    warn(positions.get(object)?.get(word)?.line, `${quote(word)} has no effect; ${advice}`);
  for (const [word, value] of members.of(root)) {
    const kind = foldKey(word);
    const resource = kind.replace(/_prefix$/, "") as Resource;
    if (!RULE_KINDS.has(kind))
      ignored(root, word, API_FIELDS.has(kind) ? ONLY_RULES : expectedNames(word, [...RULE_KINDS]));
    else if (hasNames(resource)) {
      const fields = resource === "service" ? ["policy", "intentions"] : ["policy"];
      for (const { body } of labelledBlocks(value, members) ?? [])
        for (const field of Object.keys(body))
          if (!fields.includes(foldKey(field))) ignored(body, field, expectedNames(field, fields));
    }
  }
}
