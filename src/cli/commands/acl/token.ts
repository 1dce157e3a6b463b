// `acl token`: https://developer.hashicorp.com/consul/commands/acl/token
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { formatDuration } from "../../../util/duration.ts";
import type { CliCommand, Invocation } from "../../command.ts";
import { action, descriptionFlag, formatted, metaFlag, required } from "./shared-flags.ts";
import { createAppToken } from "./app-token.ts";
import type { GrantLists } from "./link-flags.ts";
import {
  grantFlags,
  prefixed,
  readNewGrants,
  roleFlags,
  templateFlags,
  templateUpdateFlags,
  updatedGrants,
} from "./link-flags.ts";
import { listView } from "./output-layout.ts";
import { found, fullId } from "./find-record.ts";
import { expandedView, tokenView } from "./token-view.ts";

const accessorFlags: readonly FlagSpec[] = [
  { name: "accessor-id", type: "string", usage: `The token's accessor ID, a unique prefix of it, or "anonymous".` },
  { name: "id", type: "string", sameAs: "accessor-id", usage: "Deprecated: use -accessor-id." },
];
const linkFlags = [...grantFlags, ...roleFlags];
/** The older flags that make an update add to a list. */
const MERGE_FLAGS: Partial<Record<keyof GrantLists, string>> = {
  Policies: "merge-policies",
  Roles: "merge-roles",
  ServiceIdentities: "merge-service-identities",
  NodeIdentities: "merge-node-identities",
};

/** The `acl token` commands. */
export const tokenCommands: readonly CliCommand[] = [
  { name: "acl token", synopsis: "Manages tokens" },
  formatted({
    name: "acl token create",
    synopsis: "Creates a token",
    help: `Creates a token with at least one policy, role or identity. Requests use its
SecretID. Its AccessorID identifies it in commands and logs.

    $ proconsul acl token create -description deploys -policy-name app
    $ proconsul acl token create -templated-policy builtin/service -var name:web`,
    goal: "create new token",
    flags: [
      { name: "accessor", type: "string", placeholder: "uuid", usage: "The accessor ID. The default is random." },
      { name: "secret", type: "string", placeholder: "uuid", usage: "The secret ID. The default is random." },
      { name: "local", type: "bool", usage: "Make the token valid only in this datacenter." },
      { name: "expires-ttl", type: "duration", usage: "How long the token is valid. The default is forever." },
      descriptionFlag,
      ...linkFlags,
      ...templateFlags,
      metaFlag,
    ],
    async act(call, acl) {
      const { flags } = call;
      const ttl = flags.number("expires-ttl");
      const token = await acl.token.create({
        AccessorID: flags.string("accessor") || undefined,
        SecretID: flags.string("secret") || undefined,
        Description: flags.string("description"),
        Local: flags.bool("local"),
        ExpirationTTL: ttl === 0 ? undefined : formatDuration(ttl),
        ...(await readNewGrants(call, "token")),
      });
      return tokenView(token);
    },
  }),
  createAppToken,
  formatted({
    name: "acl token read",
    synopsis: "Shows a token",
    goal: "read token",
    flags: [
      ...accessorFlags,
      { name: "self", type: "bool", usage: "Show the token that makes the request." },
      { name: "expanded", type: "bool", usage: "Also show the rules of its policies, roles and identities." },
      metaFlag,
    ],
    async act(call, acl) {
      const { flags, reads } = call;
      const own = flags.bool("self") ? (await acl.token.self(reads)).value : undefined;
      const id = own?.AccessorID ?? (await accessorId(call));
      if (flags.bool("expanded")) return expandedView((await acl.token.readExpanded(id, reads)).value);
      return tokenView(own ?? found(await acl.token.read(id, reads), "token", id));
    },
  }),
  formatted({
    name: "acl token list",
    synopsis: "Lists the tokens",
    goal: "retrieve the token list",
    flags: [metaFlag],
    act: async (call, acl) => listView((await acl.token.list(call.reads)).value.map(tokenView), [""]),
  }),
  formatted({
    name: "acl token update",
    synopsis: "Changes a token",
    help: `Changes the given fields of a token. A flag such as -policy-name replaces the
whole list, while its -append- form adds to it.

    $ proconsul acl token update -accessor-id 986193 -append-policy-name metrics`,
    goal: "update token",
    flags: [
      ...accessorFlags,
      descriptionFlag,
      ...linkFlags,
      ...prefixed("append-", linkFlags),
      ...templateUpdateFlags,
      ...Object.values(MERGE_FLAGS).map((name): FlagSpec => ({
        name,
        type: "bool",
        usage: "Deprecated: use the -append- flags.",
      })),
      metaFlag,
    ],
    async act(call, acl) {
      const id = await accessorId(call);
      const current = found(await acl.token.read(id), "token", id);
      const Description = call.flags.string("description") || current.Description;
      const grants = await updatedGrants(call, current, (list) => call.flags.bool(MERGE_FLAGS[list] ?? ""));
      return tokenView(await acl.token.update(id, { ...current, Description, ...grants }));
    },
  }),
  formatted({
    name: "acl token clone",
    synopsis: "Creates a token with the same rights as another",
    goal: "clone token",
    flags: [...accessorFlags, descriptionFlag, metaFlag],
    act: async (call, acl) =>
      tokenView(await acl.token.clone(await accessorId(call), { description: call.flags.string("description") })),
  }),
  action({
    name: "acl token delete",
    synopsis: "Deletes a token",
    goal: "delete token",
    flags: accessorFlags,
    async act(call, acl) {
      const id = await accessorId(call);
      await acl.token.delete(id);
      call.print(`Token "${id}" deleted successfully`);
    },
  }),
];

function accessorId(call: Invocation): Promise<string> {
  return fullId(call, "token", required(call, "accessor-id"));
}
