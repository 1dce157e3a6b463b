// `acl policy`: https://developer.hashicorp.com/consul/commands/acl/policy
import type { AclPolicy, AclPolicyInput } from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { CliError, type CliCommand, type Invocation } from "../../command.ts";
import {
  action,
  dataFlag,
  descriptionFlag,
  formatted,
  kept,
  metaFlag,
  noMergeFlag,
  required,
  type FormattedResult,
} from "./shared-flags.ts";
import { missingAtHint } from "../../text-input.ts";
import { byName, fieldLines, listView, metaFields, pick, section } from "./output-layout.ts";
import { found, idFlag, selectedId } from "./find-record.ts";

const nameFlag: FlagSpec = { name: "name", type: "string", usage: "The policy's name." };
const fieldFlags: readonly FlagSpec[] = [
  nameFlag,
  descriptionFlag,
  { name: "rules", type: "string", usage: 'The rules in HCL or JSON. "@path" reads a file, "-" standard input.' },
  { name: "valid-datacenter", type: "strings", usage: "Limit the policy to this datacenter. May be repeated." },
];

/** The `acl policy` commands. */
export const policyCommands: readonly CliCommand[] = [
  { name: "acl policy", synopsis: "Manages policies, which are named sets of rules" },
  formatted({
    name: "acl policy create",
    synopsis: "Creates a policy",
    help: `Creates a policy, which tokens and roles can then link to.

    $ proconsul acl policy create -name app -rules @app.hcl`,
    goal: "create new policy",
    flags: [...fieldFlags, metaFlag],
    act: async (call, acl) => policyView(await acl.policy.create(await readPolicy(call))),
  }),
  formatted({
    name: "acl policy read",
    past: true,
    synopsis: "Shows a policy with its rules",
    goal: "read policy",
    flags: [idFlag, nameFlag, metaFlag],
    async act(call, acl) {
      const id = await selectedId(call, "policy");
      return policyView(found(await acl.policy.read(id, call.reads), "policy", id));
    },
  }),
  formatted({
    name: "acl policy list",
    past: true,
    synopsis: "Lists the policies",
    goal: "retrieve the policy list",
    flags: [metaFlag],
    act: async (call, acl) => listView(byName((await acl.policy.list(call.reads)).value).map(policyView)),
  }),
  formatted({
    name: "acl policy update",
    synopsis: "Changes a policy",
    help: `Changes the given fields of a policy. To rename it, give both -id and -name.

    $ proconsul acl policy update -name app -rules @app.hcl`,
    goal: "update policy",
    flags: [idFlag, ...fieldFlags, noMergeFlag, metaFlag],
    async act(call, acl) {
      const id = await selectedId(call, "policy");
      const current = found(await acl.policy.read(id), "policy", id);
      return policyView(await acl.policy.update(id, await readPolicy(call, kept(call, current))));
    },
  }),
  action({
    name: "acl policy delete",
    synopsis: "Deletes a policy and removes it from all tokens and roles",
    goal: "delete policy",
    flags: [idFlag, nameFlag],
    async act(call, acl) {
      const id = await selectedId(call, "policy");
      await acl.policy.delete(id);
      call.print(`Policy "${id}" deleted successfully`);
    },
  }),
];

/** Builds a policy from the flags. In an update, `base` is the stored policy, which supplies the fields not given. */
async function readPolicy(call: Invocation, base?: AclPolicy): Promise<AclPolicyInput> {
  const { flags } = call;
  return {
    Name: flags.string("name", base?.Name) || required(call, "name"),
    Description: flags.string("description", base?.Description),
    Rules: (await readRules(call)) ?? base?.Rules,
    Datacenters: flags.has("valid-datacenter") ? [...flags.strings("valid-datacenter")] : base?.Datacenters,
  };
}

/** Reads -rules. As in Consul, a policy may have none, but an empty file is more often a mistake. */
async function readRules(call: Invocation): Promise<string | undefined> {
  const given = call.flags.string("rules");
  const rules = await dataFlag(call, "rules");
  const hint = await missingAtHint(call, given);
  // A user may have written `-rules app.hcl` and forgotten the "@". Rules have braces, "=" or "#", so a bare file name
  // is never valid.
  if (hint !== "" && !/[=#]|^\s*\/[/*]/.test(given)) throw new CliError(`-rules takes the rules themselves.${hint}`);
  if (rules !== undefined && rules !== given && rules.trim() === "")
    call.warn(`Warning: ${given === "-" ? "standard input" : given.slice(1)} is empty, so the policy has no rules.`);
  return rules;
}

/** Shows a policy. List entries have no `Rules`. */
export function policyView(policy: Omit<AclPolicy, "Rules"> & { Rules?: string }): FormattedResult {
  const { ID, Name, Description, Rules, Datacenters = null } = policy;
  return {
    json: { ID, Name, Description, Rules, Datacenters, ...pick(policy, "Hash", "CreateIndex", "ModifyIndex") },
    isCompact: true,
    lines(meta) {
      const rest = { Description, Datacenters: Datacenters?.join(", ") ?? "", ...metaFields(meta, policy) };
      if (Rules === undefined) return section(Name, fieldLines({ ID, ...rest }));
      return [...fieldLines({ ID, Name, ...rest }), "Rules:", Rules];
    },
  };
}
