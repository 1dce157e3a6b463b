// `acl token create-app`: a policy and a token for an application that uses the client.
import type { AclArea } from "../../../client/acl.ts";
import type { FlagValues } from "../../../config/flag-parser.ts";
import { CliError, type Command, UsageError } from "../../command.ts";
import { formatted, metaFlag } from "./shared-flags.ts";
import { tokenView } from "./token-view.ts";

/** What a policy's name allows, after the prefix "app-". */
const NAME = /^[\w-]{1,124}$/;

/** The `acl token create-app` command. */
export const createAppToken: Command = formatted({
  name: "acl token create-app",
  synopsis: "Creates a token for an application",
  operands: "[options] NAME",
  flagsAnywhere: true,
  help: `Creates the policy app-NAME and a token that has it. The application may
discover every service, register the service NAME, write the keys below NAME/,
and hold locks on them. Run it again for another token with the same rights.

    $ proconsul acl token create-app shop -read-keys flags/`,
  goal: "create the application's token",
  flags: [
    { name: "read-keys", type: "strings", placeholder: "prefix", usage: "More keys to read. May be repeated." },
    { name: "write-keys", type: "strings", placeholder: "prefix", usage: "More keys to write. May be repeated." },
    { name: "register", type: "strings", placeholder: "name", usage: "Another service to register. May be repeated." },
    {
      name: "no-locks",
      type: "bool",
      usage: "Leave out session:write. Locks need it, but it can also end the sessions of other applications.",
    },
    metaFlag,
  ],
  async act(call, acl) {
    const name = call.operand("NAME");
    if (!NAME.test(name)) throw new UsageError("NAME takes up to 124 letters, digits, dashes and underscores");
    const ID = await policyWith(acl, `app-${name}`, rulesOf(name, call.flags));
    return tokenView(await acl.token.create({ Description: `The application ${name}`, Policies: [{ ID }] }));
  },
});

function rulesOf(name: string, flags: FlagValues): string {
  const given = (flag: string): readonly string[] => {
    // An unset shell variable must not grant every key.
    if (flags.strings(flag).includes("")) throw new UsageError(`-${flag} is empty`);
    return flags.strings(flag).toSorted();
  };
  const written = [`${name}/`, ...given("write-keys")];
  // The longest prefix wins, so a read rule inside a written prefix would take a right away.
  const read = given("read-keys").filter((prefix) => !written.some((outer) => prefix.startsWith(outer)));
  const rules = [
    rule("service_prefix", "", "read"),
    // Without this, a service has no visible instances.
    rule("node_prefix", "", "read"),
    ...[name, ...given("register")].map((service) => rule("service", service, "write")),
    ...written.map((prefix) => rule("key_prefix", prefix, "write")),
    ...read.map((prefix) => rule("key_prefix", prefix, "read")),
    ...(flags.bool("no-locks") ? [] : [rule("session_prefix", "", "write")]),
  ];
  return [...new Set(rules)].join("");
}

/** HCL gives `${` a meaning inside strings, so the dollar sign is escaped. */
const rule = (resource: string, name: string, policy: string): string =>
  `${resource} ${JSON.stringify(name).replaceAll("$", "\\u0024")} { policy = "${policy}" }\n`;

/** Finds or creates the policy. Other tokens may have it, so its rules never change here. @returns its ID */
async function policyWith(acl: AclArea, Name: string, Rules: string): Promise<string> {
  const { value: existing } = await acl.policy.readByName(Name);
  if (existing === null) return (await acl.policy.create({ Name, Rules })).ID;
  if (existing.Rules === Rules) return existing.ID;
  throw new CliError(
    `The policy ${Name} exists with other rules. Change it with \`acl policy update -name ${Name}\`, ` +
      `or get a token for it with \`acl token create -policy-name ${Name}\`.`,
  );
}
