// All access control commands, including the two that set up a cluster: `acl bootstrap` and `acl set-agent-token`.
// https://developer.hashicorp.com/consul/commands/acl
import type { CliCommand } from "../../command.ts";
import { CliError, UsageError } from "../../command.ts";
import { readSecret, readTextOperand } from "../../text-input.ts";
import { action, formatted } from "./shared-flags.ts";
import { authMethodCommands } from "./auth-method.ts";
import { bindingRuleCommands } from "./binding-rule.ts";
import { explain } from "./explain.ts";
import { login, logout } from "./login.ts";
import { policyCommands } from "./policy.ts";
import { roleCommands } from "./role.ts";
import { templatedPolicyCommands } from "./templated-policy.ts";
import { tokenCommands } from "./token.ts";
import { tokenView } from "./token-view.ts";

const AGENT_TOKENS = ["default", "agent", "recovery", "replication", "config_file_service_registration", "dns"];

const bootstrap = formatted({
  name: "acl bootstrap",
  synopsis: "Creates the first management token",
  operands: "[options] [FILE]",
  help: `Creates a token with all rights. This works only once, so keep its SecretID.
To choose the secret, put a UUID in FILE; "-" reads standard input.`,
  goal: "bootstrap ACLs",
  async act(call, acl) {
    const [path] = call.args;
    const secret = path ? await readSecret(call, path) : undefined;
    if (secret === "") throw new CliError(`No secret found in ${path}`);
    return tokenView(await acl.bootstrap({ secret }));
  },
});

const setAgentToken = action({
  name: "acl set-agent-token",
  synopsis: "Sets one of the agent's own tokens",
  operands: "[options] TYPE TOKEN",
  help: `Sets a token of the running agent. It is lost at a restart, unless
acl.enable_token_persistence is on. TOKEN is a secret, "@path" for a file,
"-" for standard input, or "" to clear the token. TYPE is one of:

    default                             for requests without a token
    agent                               for the agent's own work
    recovery                            for access to the agent without servers
    replication                         for copying from the primary datacenter
    config_file_service_registration    for services in configuration files
    dns                                 for DNS questions`,
  http: "agent",
  goal: "set ACL token",
  async act(call) {
    const [type, operand] = call.args;
    if (type === undefined || operand === undefined) throw new UsageError("Missing TYPE or TOKEN argument");
    const isRecovery = type === "recovery" || type === "master";
    // The error does not repeat the type: if the user swapped the operands, it would print the secret.
    if (!isRecovery && !AGENT_TOKENS.includes(type))
      throw new UsageError(`Unknown token type: use one of ${AGENT_TOKENS.join(", ")}`);
    const token = (await readTextOperand(call, operand)).trim();
    await (await call.client()).agent.setToken(isRecovery ? "agent_recovery" : type, token);
    call.print(`ACL token "${type}" set successfully`);
  },
});

/** The `acl` commands and their groups, with `login` and `logout`. */
export const aclCommands: readonly CliCommand[] = [
  { name: "acl", synopsis: "Manages access control" },
  bootstrap,
  setAgentToken,
  explain,
  ...tokenCommands,
  ...policyCommands,
  ...roleCommands,
  ...authMethodCommands,
  ...bindingRuleCommands,
  ...templatedPolicyCommands,
  login,
  logout,
];
