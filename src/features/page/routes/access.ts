// The routes behind the web UI's Access view, which manages ACLs. Consul lacks them.
import { aclsDisabled } from "../../../endpoint/acl/server-view.ts";
import { refuseBlocked } from "../../../http/access-guard.ts";
import type { Context } from "../../../http/handler-context.ts";
import { PRESENT_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { invalid } from "../../../types/error.ts";
import { draftBody } from "../access/proposal.ts";
import { aclPreview } from "../endpoints/acl-preview.ts";
import { uiTokens } from "../endpoints/acl-tokens.ts";

const FILTER_CHARACTERS_MAX = 512;

/** The list of tokens, and the preview of a change. */
export const accessRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/internal/ui/acl-tokens",
    params: ["words", ...PRESENT_PARAMS],
    summary: "Lists the first 500 tokens that contain some words, without their secrets; not in Consul",
    handle(c) {
      admit(c);
      const words = c.query.get("words") ?? "";
      if (words.length > FILTER_CHARACTERS_MAX)
        throw invalid(`The filter is too long: use at most ${FILTER_CHARACTERS_MAX} characters`);
      return c.readJson(uiTokens, { words });
    },
  },
  {
    method: "POST",
    path: "/v1/internal/ui/acl-preview",
    params: [],
    summary: "Tells what tokens would gain and lose by a change of an ACL record; not in Consul",
    async handle(c) {
      admit(c);
      return c.replyOf(aclPreview, { draft: await c.json(draftBody) });
    },
  },
];

/** Both routes name tokens, so blocking the list of tokens blocks them too. */
function admit({ agent: { config } }: Context): void {
  if (!config.acl.enabled) throw aclsDisabled();
  refuseBlocked(config.httpConfig.blockEndpoints, "/v1/acl/tokens", false);
}
