// `acl templated-policy`: https://developer.hashicorp.com/consul/commands/acl/templated-policy
import type { AclTemplate } from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import type { CliCommand } from "../../command.ts";
import { program, UsageError } from "../../command.ts";
import { formatted, required } from "./shared-flags.ts";
import { readTemplates, templateFileUsage, varFlag } from "./link-flags.ts";
import { fieldLines } from "./output-layout.ts";
import { policyView } from "./policy.ts";

const nameFlag: FlagSpec = { name: "name", type: "string", usage: "The template's name, such as builtin/service." };

/** The `acl templated-policy` commands. */
export const templatedPolicyCommands: readonly CliCommand[] = [
  { name: "acl templated-policy", synopsis: "Shows the built-in policy templates" },
  formatted({
    name: "acl templated-policy list",
    synopsis: "Lists the templates",
    goal: "retrieve the templated policy list",
    async act(call, acl) {
      const { value } = await acl.templatedPolicy.list(call.reads);
      return { json: value, lines: () => Object.keys(value).sort() };
    },
  }),
  formatted({
    name: "acl templated-policy read",
    synopsis: "Shows a template and how to use it",
    goal: "read templated policy",
    flags: [nameFlag, { name: "meta", type: "bool", usage: "Also show the schema and the template's text." }],
    async act(call, acl) {
      const { value } = await acl.templatedPolicy.read(required(call, "name"), call.reads);
      return { json: value, lines: (meta) => describe(value, meta) };
    },
  }),
  formatted({
    name: "acl templated-policy preview",
    synopsis: "Shows the policy that a template gives",
    help: `Shows the rules that a template gives for some variables. Nothing is stored.

    $ proconsul acl templated-policy preview -name builtin/service -var name:web`,
    goal: "preview templated policy",
    flags: [nameFlag, varFlag, { name: "file", type: "string", placeholder: "path", usage: templateFileUsage }],
    async act(call, acl) {
      const [template, other] = await readTemplates(call, "name", "file");
      if (template === undefined || other !== undefined)
        throw new UsageError("Give exactly one templated policy, with -name or -file");
      return policyView(await acl.templatedPolicy.preview(template.TemplateName, template.TemplateVariables));
    },
  }),
];

function describe({ TemplateName, Description, Schema, Template }: AclTemplate, meta: boolean): string[] {
  return [
    ...fieldLines({ Name: TemplateName, Description }, 17),
    Schema ? "Input variables:\n\tName: String - Required" : "Input variables: None",
    "Example usage:",
    `\t${program} acl token create -templated-policy ${TemplateName}${Schema ? " -var name:example" : ""}`,
    ...(meta && Schema ? ["Schema:", Schema] : []),
    ...(meta ? ["Raw Template:", Template] : []),
  ];
}
