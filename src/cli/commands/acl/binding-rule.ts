// `acl binding-rule`: https://developer.hashicorp.com/consul/commands/acl/binding-rule
import type { AclBindingRule, AclBindingRuleInput, AclBindType } from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import type { CliCommand, Invocation } from "../../command.ts";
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
import { variablesOf } from "./link-flags.ts";
import { fieldLines, listView, metaFields, pick, section } from "./output-layout.ts";
import { found, fullId, idFlag } from "./find-record.ts";

const methodFlag: FlagSpec = { name: "method", type: "string", usage: "The auth method's name." };
const fieldFlags: readonly FlagSpec[] = [
  descriptionFlag,
  { name: "selector", type: "string", usage: "A filter expression that a login must match. An empty one matches all." },
  {
    name: "bind-type",
    type: "string",
    usage: '"service" (the default for a new rule), "node", "role", "policy" or "templated-policy".',
  },
  { name: "bind-name", type: "string", usage: `The name to bind to. It may use claims, as in \${value.user}.` },
  {
    name: "bind-vars",
    type: "string-map",
    placeholder: "name=value",
    usage: "A variable of the templated policy. It may use claims.",
  },
];

/** The `acl binding-rule` commands. */
export const bindingRuleCommands: readonly CliCommand[] = [
  { name: "acl binding-rule", synopsis: "Manages binding rules, which decide the rights of a login" },
  formatted({
    name: "acl binding-rule create",
    synopsis: "Creates a binding rule",
    help: `Creates a rule that gives matching logins an identity, a role or a policy.

    $ proconsul acl binding-rule create -method ci -bind-type role \\
        -bind-name deploy -selector 'value.branch == "main"'`,
    goal: "create new binding rule",
    flags: [methodFlag, ...fieldFlags, metaFlag],
    act: async (call, acl) => ruleView(await acl.bindingRule.create(readRule(call, required(call, "method")))),
  }),
  formatted({
    name: "acl binding-rule read",
    past: true,
    synopsis: "Shows a binding rule",
    goal: "read binding rule",
    flags: [idFlag, metaFlag],
    async act(call, acl) {
      const id = await ruleId(call);
      return ruleView(found(await acl.bindingRule.read(id, call.reads), "binding rule", id));
    },
  }),
  formatted({
    name: "acl binding-rule list",
    past: true,
    synopsis: "Lists all binding rules, or those of one auth method",
    goal: "retrieve the binding rule list",
    flags: [methodFlag, metaFlag],
    async act({ flags, reads }, acl) {
      const { value } = await acl.bindingRule.list({ ...reads, authMethod: flags.string("method") || undefined });
      return listView(value.map((rule) => ruleView(rule, "entry")));
    },
  }),
  formatted({
    name: "acl binding-rule update",
    synopsis: "Changes the given fields of a binding rule",
    goal: "update binding rule",
    flags: [idFlag, ...fieldFlags, noMergeFlag, metaFlag],
    async act(call, acl) {
      const id = await ruleId(call);
      const current = found(await acl.bindingRule.read(id), "binding rule", id);
      return ruleView(await acl.bindingRule.update(id, readRule(call, current.AuthMethod, kept(call, current))));
    },
  }),
  action({
    name: "acl binding-rule delete",
    synopsis: "Deletes a binding rule",
    goal: "delete binding rule",
    flags: [idFlag],
    async act(call, acl) {
      const id = await ruleId(call);
      await acl.bindingRule.delete(id);
      call.print(`Binding rule "${id}" deleted successfully`);
    },
  }),
];

function ruleId(call: Invocation): Promise<string> {
  return fullId(call, "binding rule", required(call, "id"));
}

/** Builds a rule from the flags. In an update, `base` is the stored rule, which supplies the fields not given. */
function readRule(call: Invocation, method: string, base?: AclBindingRule): AclBindingRuleInput {
  const { flags } = call;
  // The server refuses an unknown type.
  const type = flags.string("bind-type", base?.BindType ?? "service") as AclBindType;
  return {
    AuthMethod: method,
    Description: flags.string("description", base?.Description),
    Selector: flags.string("selector", base?.Selector),
    BindType: type,
    BindName: flags.string("bind-name", base?.BindName) || required(call, "bind-name"),
    BindVars: variablesOf(flags.map("bind-vars")) ?? (type === "templated-policy" ? base?.BindVars : undefined),
  };
}

function ruleView(rule: AclBindingRule, form?: "entry"): FormattedResult {
  const { ID, Selector, BindVars } = rule;
  return {
    json: {
      ...pick(rule, "ID", "Description", "AuthMethod", "Selector", "BindType", "BindName"),
      BindVars: BindVars ? { Name: BindVars.name } : undefined,
      ...pick(rule, "CreateIndex", "ModifyIndex"),
    },
    lines(meta) {
      const lines = [
        ...fieldLines(pick(rule, "AuthMethod", "Description", "BindType", "BindName")),
        ...section("BindVars", BindVars ? fieldLines({ Name: BindVars.name }, 0) : []),
        ...fieldLines({ Selector, ...metaFields(meta, rule) }),
      ];
      return form === "entry" ? section(ID, lines) : [...fieldLines({ ID }), ...lines];
    },
  };
}
