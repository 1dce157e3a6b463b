// Says what a change of an ACL record would do, without making it.
import { ANONYMOUS_SECRET_ID } from "../../../acl/builtin.ts";
import { toRead } from "../../../acl/rights.ts";
import { AT_SERVER } from "../../../agent/acl/token-calls.ts";
import type { AgentAction } from "../../../agent/actions/action.ts";
import { aclsDisabled } from "../../../endpoint/acl/server-view.ts";
import { soon } from "../../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import { noLeader } from "../../../rpc/errors.ts";
import { failsIfGone, newRequest, onGoneOf } from "../../../rpc/request.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredToken } from "../../../types/acl.ts";
import type { AclPreview } from "../../../types/acl-preview.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { checkRules } from "../access/check-rules.ts";
import { effectOf, noEffect, type DatacenterSettings } from "../access/effect.ts";
import { type AclDraft, proposalOf } from "../access/proposal.ts";

/** `secondary` is set by a datacenter that has no tokens, and so asks the primary on its own behalf. */
type PreviewArgs = { draft: AclDraft; secondary?: DatacenterSettings };

/** The preview. It needs only `acl:read`, because it shows only what such a token could work out from the records. */
export const aclPreview: AgentAction<PreviewArgs, AclPreview> = {
  ...AT_SERVER,
  name: "ui.acl-preview",
  gateway: { route: "/v1/internal/ui/acl-preview", alsoBlockedBy: "/v1/acl/tokens", values: null },
  needs: () => [toRead("acl")],
  async run({ config: { acl }, datacenter, server, route, platform, timers }, { draft, secondary }, request) {
    const { token, source } = request;
    if (!acl.enabled) throw aclsDisabled();
    const place = { datacenter, defaultPolicy: acl.defaultPolicy, enableKeyListPolicy: acl.enableKeyListPolicy };
    const primary = server.federation.elsewhere?.datacenter;
    if (primary !== undefined && !acl.enableTokenReplication && secondary === undefined)
      return route.act(newRequest(aclPreview, { draft, secondary: place }, { token, datacenter: primary, source }));
    if (!(await server.reads.isCurrent("default"))) throw noLeader();
    const nowMs = platform.wall();
    const isValid = ({ Local, ExpirationTime = Infinity }: StoredToken): boolean =>
      ExpirationTime > nowMs && !(Local && secondary !== undefined);
    const work = preview(server.state, draft, token, secondary ?? place, isValid);
    const onGone = onGoneOf(request);
    return failsIfGone(soon(turnsOf(timers), work, { token, name: aclPreview.name, onGone }), onGone);
  },
};

function* preview(
  state: StateStore,
  draft: AclDraft,
  token: string,
  place: DatacenterSettings,
  isValid: (token: StoredToken) => boolean,
): Work<AclPreview> {
  const checked = yield* checkRules(draft.Rules);
  if (checked.Problem !== null) return { ...checked, ...noEffect() };
  try {
    // These three reads share one step, so they see the same store.
    const proposal = proposalOf(state, draft);
    const tokens = state.aclTokens().value.filter(isValid);
    const yours = state.aclTokenBySecret(token || ANONYMOUS_SECRET_ID).value?.AccessorID ?? "";
    return { ...checked, ...(yield* effectOf(proposal, tokens, yours, place)) };
  } catch (error) {
    if (!(error instanceof OperationalError) || error.code !== "refused") throw error;
    return { ...checked, ...noEffect(), Problem: { Message: error.message, Line: 0 } };
  }
}
