// `acl token create-app`: a policy and a token for an application that uses the client.
import type { AclArea } from "../../../client/api/acl.ts";
import type { AclPolicy } from "../../../client/api/acl-types.ts";
import type { FlagValues } from "../../../config/flag-parser.ts";
import { CliError, type CliCommand, UsageError } from "../../command.ts";
import { policyView } from "./policy.ts";
import { formatted, metaFlag } from "./shared-flags.ts";
import { tokenView } from "./token-view.ts";

/** What a policy's name allows, after the prefix "app-". */
const NAME = /^[\w-]{1,124}$/;

/** The `acl token create-app` command. */
export const createAppToken: CliCommand = formatted({
  name: "acl token create-app",
  synopsis: "Creates a token for an application",
  operands: "[options] NAME",
  flagsAnywhere: true,
  help: `Creates the policy app-NAME and a token that has it. The application may
discover every service, register the service NAME, write the keys below NAME/,
and hold locks on them. Run it again for another token with the same rights.

    $ proconsul acl token create-app shop -read-keys flags/

With -add, it gives more rights to the tokens that the application has:

    $ proconsul acl token create-app shop -add -write-keys orders/`,
  goal: "create the application's token",
  flags: [
    { name: "add", type: "bool", usage: "Add rights to the application's policy, and create no token." },
    { name: "locks", type: "bool", usage: "With -add: allow the locks that -no-locks left out." },
    { name: "read-keys", type: "strings", placeholder: "prefix", usage: "More keys to read. May be repeated." },
    { name: "write-keys", type: "strings", placeholder: "prefix", usage: "More keys to write. May be repeated." },
    { name: "register", type: "strings", placeholder: "name", usage: "Another service to register. May be repeated." },
    {
      name: "no-locks",
      type: "bool",
      usage: "Leave out session:write. Locks need it, but it can also destroy the sessions of other applications.",
    },
    metaFlag,
  ],
  async act(call, acl) {
    const name = call.operand("NAME");
    if (!NAME.test(name)) throw new UsageError("NAME takes up to 124 letters, digits, dashes and underscores");
    const rights = rightsIn(call.flags);
    if (call.flags.bool("add")) return policyView(await addRights(acl, name, rights));
    const ID = await policyWith(acl, `app-${name}`, rulesOf(name, rights));
    return tokenView(await acl.token.create({ Description: `The application ${name}`, Policies: [{ ID }] }));
  },
});

/** What an application may do besides what all may. */
interface Rights {
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly register: readonly string[];
  readonly hasLocks: boolean;
}

function rightsIn(flags: FlagValues): Rights {
  const given = (flag: string): readonly string[] => {
    // An unset shell variable must not grant every key.
    if (flags.strings(flag).includes("")) throw new UsageError(`-${flag} is empty`);
    return flags.strings(flag);
  };
  if (flags.bool("no-locks") && flags.bool("locks")) throw new UsageError("Give only one of -locks and -no-locks");
  if (flags.bool("no-locks") && flags.bool("add"))
    throw new UsageError("-add never removes a right, and leaves locks as they are. Leave out -no-locks");
  const hasLocks = flags.bool("add") ? flags.bool("locks") : !flags.bool("no-locks");
  return { read: given("read-keys"), write: given("write-keys"), register: given("register"), hasLocks };
}

const LOCKS = 'session_prefix "" { policy = "write" }\n';

function rulesOf(name: string, { read, write, register, hasLocks }: Rights): string {
  const written = [`${name}/`, ...write.toSorted()];
  // The longest prefix wins, so a read rule inside a written prefix would take a right away.
  const onlyRead = read.toSorted().filter((prefix) => !written.some((outer) => prefix.startsWith(outer)));
  const rules = [
    rule("service_prefix", "", "read"),
    // Without this, a service has no visible instances.
    rule("node_prefix", "", "read"),
    ...[name, ...register.toSorted()].map((service) => rule("service", service, "write")),
    ...written.map((prefix) => rule("key_prefix", prefix, "write")),
    ...onlyRead.map((prefix) => rule("key_prefix", prefix, "read")),
    ...(hasLocks ? [LOCKS] : []),
  ];
  return [...new Set(rules)].join("");
}

/** The reverse of `rulesOf`. Null if it did not write these rules. */
function rightsOf(name: string, rules: string): Rights | null {
  const named = (resource: string, policy: string): string[] => {
    const jsonString = String.raw`"(?:[^"\\\0-\x1f]|\\["\\bfnrt]|\\u[\da-f]{4})*"`;
    const lines = rules.matchAll(new RegExp(`^${resource} (${jsonString}) \\{ policy = "${policy}" \\}$`, "gm"));
    return [...lines].map(([, quoted]) => JSON.parse(quoted!) as string);
  };
  const rights = {
    read: named("key_prefix", "read"),
    write: named("key_prefix", "write"),
    register: named("service", "write"),
    hasLocks: rules.endsWith(LOCKS),
  };
  return rulesOf(name, rights) === rules ? rights : null;
}

/** Changes the application's policy, which all its tokens have. It never takes a right away. */
async function addRights(acl: AclArea, name: string, more: Rights): Promise<AclPolicy> {
  if (more.read.length + more.write.length + more.register.length === 0 && !more.hasLocks)
    throw new UsageError("-add needs -read-keys, -write-keys, -register or -locks");
  const Name = `app-${name}`;
  const { value: policy } = await acl.policy.readByName(Name);
  if (policy === null) throw new CliError(`There is no policy ${Name}. Leave out -add to create the application.`);
  const old = rightsOf(name, policy.Rules);
  // Among rules of another origin, a new one could override a "deny", or narrow a wider right.
  if (old === null)
    throw new CliError(
      `The policy ${Name} has rules that this command did not write. Change it with \`acl policy update -name ${Name}\`.`,
    );
  const Rules = rulesOf(name, {
    read: [...old.read, ...more.read],
    write: [...old.write, ...more.write],
    register: [...old.register, ...more.register],
    hasLocks: old.hasLocks || more.hasLocks,
  });
  if (Rules === policy.Rules) return policy;
  const { ID, Description, Datacenters } = policy;
  return acl.policy.update(ID, { Name, Description, Datacenters, Rules });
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
    `The policy ${Name} exists with other rules. Add rights with -add, change it with \`acl policy update -name ${Name}\`, ` +
      `or get a token for it with \`acl token create -policy-name ${Name}\`.`,
  );
}
