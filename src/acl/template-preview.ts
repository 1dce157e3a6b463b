// A templated policy as the API shows it.
import { sha256 } from "@noble/hashes/sha2.js";
import type { AclPolicy, AclTemplateVariables } from "../types/acl.ts";
import { OperationalError } from "../types/error.ts";
import { utf8 } from "../util/bytes.ts";
import { quote } from "../util/quote.ts";
import { policyHash } from "./hash.ts";
import { POLICY_TEMPLATES, renderTemplate, templateProblem } from "./templates.ts";

/** The policy that a templated policy stands for. @throws OperationalError `invalid-request` */
export function previewTemplate(templateName: string, variables: AclTemplateVariables | undefined): AclPolicy {
  const subject = `templated policy ${quote(templateName)}`;
  const template = POLICY_TEMPLATES.get(templateName);
  if (template === undefined) throw new OperationalError("invalid-request", `${subject} does not exist`);
  const problem = templateProblem(template, variables);
  if (problem !== null) throw new OperationalError("invalid-request", `validation error for ${subject}: ${problem}`);
  const Rules = renderTemplate(templateName, variables?.name ?? "");
  const ID = sha256(utf8(Rules)).subarray(0, 16).toHex();
  const Description = `synthetic policy generated from templated policy: ${templateName}`;
  const fields = { ID, Name: `synthetic-policy-${ID}`, Description, Rules };
  return { ...fields, Hash: policyHash(fields), CreateIndex: 0, ModifyIndex: 0 };
}
