// `login` and `logout`: https://developer.hashicorp.com/consul/commands/login
import type { AclArea } from "../../../client/api/acl.ts";
import { ClientError } from "../../../client/transport.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import type { CliCommand, Invocation } from "../../command.ts";
import { CliError } from "../../command.ts";
import { readSecret } from "../../text-input.ts";
import { action, required } from "./shared-flags.ts";

/** How often `login` asks whether the new token has reached the agent's server, before it goes on regardless. */
const REPLICATION_TRIES = 20;
const REPLICATION_PAUSE_MS = 100;

const usage = "Unsupported: this build has no aws-iam or oidc auth method.";
/**
 * Consul's flags for auth methods that Proconsul lacks. They are declared so that a script that passes one is told why
 * it fails, instead of "flag provided but not defined".
 */
const unsupportedFlags: readonly FlagSpec[] = [
  ...["aws-auto-bearer-token", "aws-include-entity"].map((name): FlagSpec => ({ name, type: "bool", usage })),
  ...[
    "aws-access-key-id",
    "aws-iam-endpoint",
    "aws-region",
    "aws-secret-access-key",
    "aws-server-id-header-value",
    "aws-session-token",
    "aws-sts-endpoint",
    "oidc-callback-listen-addr",
  ].map((name): FlagSpec => ({ name, type: "string", usage })),
];

/** The `login` command. */
export const login: CliCommand = action({
  name: "login",
  synopsis: "Exchanges a credential for a token",
  help: `Presents a credential to an auth method, and writes the new token's secret to
a file that only its owner can read. "logout" deletes the token.

    $ proconsul login -method ci -bearer-token-file jwt -token-sink-file token
    $ proconsul logout -token-file token`,
  goal: "log in",
  flags: [
    { name: "method", type: "string", usage: "The auth method's name." },
    { name: "type", type: "string", usage: 'The type of the auth method. Not needed for "jwt" and "kubernetes".' },
    { name: "bearer-token-file", type: "string", placeholder: "path", usage: "The file with the credential." },
    { name: "token-sink-file", type: "string", placeholder: "path", usage: "The file to write the secret to." },
    { name: "meta", type: "string-map", placeholder: "key=value", usage: "Metadata for the token. May be repeated." },
    ...unsupportedFlags,
  ],
  async act(call, acl) {
    const { flags } = call;
    if (flags.string("type") === "oidc" || unsupportedFlags.some(({ name }) => flags.get(name)))
      throw new CliError(`${usage} Use a jwt or kubernetes method with -bearer-token-file.`);
    const AuthMethod = required(call, "method");
    const sink = required(call, "token-sink-file");
    const path = required(call, "bearer-token-file");
    const BearerToken = await readSecret(call, path);
    if (BearerToken === "") throw new CliError(`No bearer token found in ${path}`);
    const { SecretID: token } = await acl.login({
      AuthMethod,
      BearerToken,
      Meta: Object.fromEntries(flags.map("meta")),
    });
    await awaitReplication(call, acl, token);
    try {
      await call.writeSecret(sink, token);
    } catch (error) {
      // The secret could not be saved, so delete the token now. Nobody could log out with it later.
      await acl.logout({ token }).catch(() => call.warn("The unused token could not be deleted."));
      throw error;
    }
  },
});

/** The `logout` command. */
export const logout: CliCommand = action({
  name: "logout",
  synopsis: "Deletes the request's token, which must come from a login",
  goal: "log out",
  act: (_, acl) => acl.logout(),
});

/** Waits briefly until the agent's server knows the token, so that the next command can use it. */
async function awaitReplication({ io }: Invocation, acl: AclArea, token: string): Promise<void> {
  for (let tries = 0; tries < REPLICATION_TRIES; tries++) {
    const outcome = await acl.token.self({ token, consistency: "stale" }).catch((error: unknown) => error);
    if (!(outcome instanceof ClientError && outcome.status === 403)) return;
    await io.sleep(REPLICATION_PAUSE_MS);
  }
}
