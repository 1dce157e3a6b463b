// `acl role`: https://developer.hashicorp.com/consul/commands/acl/role
import type { AclRole } from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import type { CliCommand } from "../../command.ts";
import {
  action,
  descriptionFlag,
  formatted,
  kept,
  metaFlag,
  noMergeFlag,
  required,
  type FormattedResult,
} from "./shared-flags.ts";
import { grantFlags, readNewGrants, templateFlags, templateUpdateFlags, updatedGrants } from "./link-flags.ts";
import { byName, fieldLines, grantJson, grantLines, listView, metaFields, pick, section } from "./output-layout.ts";
import { found, fullId, idFlag, selectedId } from "./find-record.ts";

const nameFlag: FlagSpec = { name: "name", type: "string", usage: "The role's name." };

/** The `acl role` commands. */
export const roleCommands: readonly CliCommand[] = [
  { name: "acl role", synopsis: "Manages roles, which are named sets of policies and identities" },
  formatted({
    name: "acl role create",
    synopsis: "Creates a role",
    help: `Creates a role with at least one policy or identity.

    $ proconsul acl role create -name ops -policy-name app -service-identity web`,
    goal: "create new role",
    flags: [nameFlag, descriptionFlag, ...grantFlags, ...templateFlags, metaFlag],
    async act(call, acl) {
      const fields = { Name: required(call, "name"), Description: call.flags.string("description") };
      return roleView(await acl.role.create({ ...fields, ...(await readNewGrants(call, "role")) }));
    },
  }),
  formatted({
    name: "acl role read",
    past: true,
    synopsis: "Shows a role",
    goal: "read role",
    flags: [idFlag, nameFlag, metaFlag],
    async act(call, acl) {
      const id = await selectedId(call, "role");
      return roleView(found(await acl.role.read(id, call.reads), "role", id));
    },
  }),
  formatted({
    name: "acl role list",
    past: true,
    synopsis: "Lists the roles",
    goal: "retrieve the role list",
    flags: [metaFlag],
    async act(call, acl) {
      const { value } = await acl.role.list(call.reads);
      return listView(byName(value).map((role) => roleView(role, "entry")));
    },
  }),
  formatted({
    name: "acl role update",
    synopsis: "Changes a role",
    help: `Changes the role with the given -id. Policies and identities are added to the
existing ones, unless -no-merge is set.

    $ proconsul acl role update -id 57147d87 -policy-name metrics`,
    goal: "update role",
    flags: [idFlag, nameFlag, descriptionFlag, ...grantFlags, ...templateUpdateFlags, noMergeFlag, metaFlag],
    async act(call, acl) {
      const id = await fullId(call, "role", required(call, "id"));
      const base = kept(call, found(await acl.role.read(id), "role", id));
      const role = {
        Name: call.flags.string("name", base?.Name) || required(call, "name"),
        Description: call.flags.string("description", base?.Description),
        ...(await updatedGrants(call, base ?? {}, (list) => list !== "TemplatedPolicies")),
      };
      return roleView(await acl.role.update(id, role));
    },
  }),
  action({
    name: "acl role delete",
    synopsis: "Deletes a role and removes it from all tokens",
    goal: "delete role",
    flags: [idFlag, nameFlag],
    async act(call, acl) {
      const id = await selectedId(call, "role");
      await acl.role.delete(id);
      call.print(`Role "${id}" deleted successfully`);
    },
  }),
];

/** Shows a role alone, or as an entry of a list. */
export function roleView(role: AclRole, form?: "entry"): FormattedResult {
  const { ID, Name, Description } = role;
  return {
    json: { ID, Name, Description, ...grantJson(role), ...pick(role, "Hash", "CreateIndex", "ModifyIndex") },
    lines(meta) {
      const rest = [...fieldLines({ Description, ...metaFields(meta, role) }), ...grantLines(role)];
      if (form === "entry") return section(Name, [...fieldLines({ ID }), ...rest]);
      return [...fieldLines({ ID, Name }), ...rest];
    },
  };
}
