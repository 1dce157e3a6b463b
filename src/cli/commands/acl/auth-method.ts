// `acl auth-method`: https://developer.hashicorp.com/consul/commands/acl/auth-method
import type { AclAuthMethod, AclAuthMethodInput } from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { formatDuration } from "../../../util/duration.ts";
import { stringifyJson } from "../../../util/json.ts";
import type { CliCommand, Invocation } from "../../command.ts";
import { CliError, UsageError } from "../../command.ts";
import { parseJsonText } from "../../text-input.ts";
import type { FormattedResult } from "./shared-flags.ts";
import { action, dataFlag, descriptionFlag, formatted, kept, metaFlag, noMergeFlag, required } from "./shared-flags.ts";
import { fieldLines, listView, metaFields, pick, section } from "./output-layout.ts";
import { found } from "./find-record.ts";

type Config = AclAuthMethod["Config"];

/** The flags that each set one key of a Kubernetes method's configuration. */
const kubernetesFlags: readonly (FlagSpec & { key: string })[] = [
  { name: "kubernetes-host", key: "Host", type: "string", usage: "The URL of the Kubernetes API server." },
  { name: "kubernetes-ca-cert", key: "CACert", type: "string", usage: `The API server's CA in PEM, or "@path".` },
  {
    name: "kubernetes-service-account-jwt",
    key: "ServiceAccountJWT",
    type: "string",
    usage: 'The JWT of a service account that may review tokens, or "@path".',
  },
];
const nameFlag: FlagSpec = { name: "name", type: "string", usage: "The auth method's name." };
const fieldFlags: readonly FlagSpec[] = [
  nameFlag,
  descriptionFlag,
  { name: "display-name", type: "string", usage: "A name for user interfaces." },
  { name: "max-token-ttl", type: "duration", usage: "How long its tokens are valid. 0 means forever." },
  { name: "token-locality", type: "string", usage: 'Whether its tokens are "local" (the default) or "global".' },
  { name: "config", type: "string", usage: 'The configuration in JSON. "@path" reads a file, "-" standard input.' },
  ...kubernetesFlags,
];

/** The `acl auth-method` commands. */
export const authMethodCommands: readonly CliCommand[] = [
  { name: "acl auth-method", synopsis: "Manages auth methods, which exchange other credentials for tokens" },
  formatted({
    name: "acl auth-method create",
    synopsis: "Creates an auth method",
    help: `Creates an auth method. Logins also need a binding rule.

    $ proconsul acl auth-method create -name ci -type jwt -config @jwt.json`,
    goal: "create new auth method",
    flags: [{ name: "type", type: "string", usage: '"jwt" or "kubernetes".' }, ...fieldFlags, metaFlag],
    act: async (call, acl) => methodView(await acl.authMethod.create(await readMethod(call, required(call, "type")))),
  }),
  formatted({
    name: "acl auth-method read",
    synopsis: "Shows an auth method with its configuration",
    goal: "read auth method",
    flags: [nameFlag, metaFlag],
    async act(call, acl) {
      const name = required(call, "name");
      return methodView(found(await acl.authMethod.read(name, call.reads), "auth method", name));
    },
  }),
  formatted({
    name: "acl auth-method list",
    synopsis: "Lists the auth methods",
    goal: "retrieve the auth method list",
    flags: [metaFlag],
    act: async (call, acl) => listView((await acl.authMethod.list(call.reads)).value.map(methodView)),
  }),
  formatted({
    name: "acl auth-method update",
    synopsis: "Changes the given fields of an auth method",
    goal: "update auth method",
    flags: [...fieldFlags, noMergeFlag, metaFlag],
    async act(call, acl) {
      const name = required(call, "name");
      const current = found(await acl.authMethod.read(name), "auth method", name);
      return methodView(await acl.authMethod.update(name, await readMethod(call, current.Type, kept(call, current))));
    },
  }),
  action({
    name: "acl auth-method delete",
    synopsis: "Deletes an auth method with its binding rules and tokens",
    goal: "delete auth method",
    flags: [nameFlag],
    async act(call, acl) {
      const name = required(call, "name");
      await acl.authMethod.delete(name);
      call.print(`Auth method "${name}" deleted successfully`);
    },
  }),
];

async function readMethod(call: Invocation, type: string, base?: AclAuthMethod): Promise<AclAuthMethodInput> {
  const { flags } = call;
  const locality = flags.string("token-locality", base?.TokenLocality);
  if (locality !== "" && locality !== "local" && locality !== "global")
    throw new UsageError('-token-locality must be "local" or "global"');
  return {
    Name: required(call, "name"),
    Type: type,
    DisplayName: flags.string("display-name", base?.DisplayName) || undefined,
    Description: flags.string("description", base?.Description),
    MaxTokenTTL: flags.has("max-token-ttl") ? formatDuration(flags.number("max-token-ttl")) : base?.MaxTokenTTL,
    TokenLocality: locality || undefined,
    Config: await readConfig(call, type, base?.Config ?? null),
  };
}

async function readConfig(call: Invocation, type: string, base: Config): Promise<Config> {
  const json = await dataFlag(call, "config");
  if (json === undefined && type === "kubernetes") {
    const config = { ...base };
    for (const { name, key } of kubernetesFlags)
      config[key] = (await dataFlag(call, name))?.trim() || config[key] || required(call, name);
    return config;
  }
  const misplaced = kubernetesFlags.find(({ name }) => call.flags.has(name));
  if (misplaced !== undefined)
    throw new UsageError(`-${misplaced.name} needs the type "kubernetes", and cannot be combined with -config`);
  if (json === undefined) return base;
  if (!/^\s*[{/#]/.test(json)) throw new UsageError('-config must be a JSON object, "@path" or "-"');
  try {
    return parseJsonText(json) as Config;
  } catch (error) {
    throw new CliError(`Failed to parse -config: ${(error as Error).message}`, { cause: error });
  }
}

/** Shows an auth method. List entries have no `Config`. */
function methodView(method: Omit<AclAuthMethod, "Config"> & { Config?: Config }): FormattedResult {
  const { Name, Type, DisplayName, Description = "", MaxTokenTTL, TokenLocality, Config } = method;
  return {
    json: pick(
      method,
      "MaxTokenTTL",
      "Name",
      "Type",
      "DisplayName",
      "Description",
      "TokenLocality",
      "Config",
      "CreateIndex",
      "ModifyIndex",
    ),
    isCompact: true,
    lines(meta) {
      const indexes = metaFields(meta, method);
      if (Config === undefined) return section(Name, fieldLines({ Type, DisplayName, Description, ...indexes }));
      const fields = fieldLines({ Name, Type, DisplayName, Description, MaxTokenTTL, TokenLocality, ...indexes }, 15);
      // Consul indents this JSON by two spaces instead of four.
      return [...fields, "Config:", stringifyJson(Config, true).replaceAll(/^( +)\1/gm, "$1")];
    },
  };
}
