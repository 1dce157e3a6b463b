// `acl explain`: which rule allows or refuses something. Consul has no such command.
import type { AclExplanation, AclNeed } from "../../../client/api/acl-types.ts";
import type { CliCommand } from "../../command.ts";
import { UsageError } from "../../command.ts";
import { columns } from "../../table.ts";
import { formatted } from "./shared-flags.ts";
import { fullId } from "./find-record.ts";

/** The exit code if any of the permissions is denied. */
const DENIED = 2;

/** The `acl explain` command. */
export const explain: CliCommand = formatted({
  name: "acl explain",
  synopsis: "Shows which rule allows or denies something for a token",
  help: `Shows whether a token has some permissions, and which rule decides each.
Exits with 0 if all are allowed, 2 if any is denied, and 1 on an error.

    $ proconsul acl explain -token "$TOKEN" -needs key:write:app/x
    $ proconsul acl explain -accessor-id anonymous -needs operator:read`,
  goal: "explain the token's rights",
  flags: [
    {
      name: "needs",
      type: "strings",
      placeholder: "resource:access[:name]",
      usage: 'A permission, with the access "read", "list" or "write". May be repeated.',
    },
    {
      name: "accessor-id",
      type: "string",
      usage: `Explain this token instead of the request's: an accessor ID, a unique prefix of one, or "anonymous".`,
    },
  ],
  async act(call, acl) {
    const { flags } = call;
    const needs = flags.strings("needs").map(parseNeed);
    if (needs.length === 0) throw new UsageError("Missing required '-needs' flag, such as -needs key:write:app/x");
    const accessorId = flags.has("accessor-id") ? await fullId(call, "token", flags.string("accessor-id")) : undefined;
    const answers = await acl.explain(needs, { accessorId });
    return {
      json: answers,
      lines: () => [columns([["Need", "Decision", "Source", "Rule"], ...answers.map(row)])],
      isCompact: true,
      exitCode: answers.every(({ Allow }) => Allow) ? 0 : DENIED,
    };
  },
});

/**
 * Parses `resource:access:name`. The name comes last because it may contain colons. The server validates the resource.
 */
function parseNeed(text: string): AclNeed {
  const [, Resource, Access, Segment = ""] = /^(\w+):(read|list|write)(?::(.*))?$/s.exec(text) ?? [];
  if (!Resource || !Access)
    throw new UsageError(`Malformed -needs "${text}": write RESOURCE:read|list|write[:NAME], such as key:write:app/x`);
  return { Resource, Segment, Access };
}

function row({ Resource, Segment, Access, Allow, Source, Rule }: AclExplanation): string[] {
  const need = `${Resource}:${Access}${Segment ? `:${Segment}` : ""}`;
  return [need, Allow ? "allow" : "deny", Source, Rule.replaceAll(/\n\s*/g, " ")];
}
