// The page's list of tokens. /v1/acl/tokens has no limit, and would send every secret to the browser.
import { aclRead } from "../../../endpoint/acl/endpoint.ts";
import { linkedRead } from "../../../endpoint/acl/links.ts";
import { isInReach } from "../../../endpoint/acl/token-reads.ts";
import { everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { ForPrimary } from "../../../endpoint/federation.ts";
import { type Shown, wideQuery } from "../../../endpoint/wide-reads.ts";
import type { AclLink, StoredToken } from "../../../types/acl.ts";
import type { ListedToken, TokenListing } from "../../../types/acl-preview.ts";
import { sorted, type Work } from "../../../util/interruptible-work.ts";

const TOKENS_MAX = 500;

type Args = ForPrimary & { words: string };
type Names = ReadonlyMap<string, string>;

/** The first tokens that have all words in their description, accessor, auth method or grants. */
export const uiTokens: QueryEndpoint<Args, TokenListing> = {
  kind: "query",
  name: "ui.acl-tokens",
  gateway: { route: "/v1/internal/ui/acl-tokens", alsoBlockedBy: "/v1/acl/tokens" },
  acl: { readsTokens: true },
  needs: aclRead,
  ...wideQuery<Args, TokenListing>({
    rows: (state) => state.aclTokenCount(),
    read(state, args) {
      const namesOf = (rows: readonly AclLink[]): Names => new Map(rows.map(({ ID, Name }) => [ID, Name]));
      const read = state.aclTokens();
      const work = listing(read.value, args, namesOf(state.aclPolicies().value), namesOf(state.aclRoles().value));
      return linkedRead(state, read, work);
    },
  }),
  visible: everything,
  key: ({ words, forwarded }) => keyOf("ui.acl-tokens", words, forwarded !== undefined),
};

function* listing(
  tokens: readonly StoredToken[],
  args: Args,
  policies: Names,
  roles: Names,
): Work<Shown<TokenListing>> {
  const words = [...new Set(args.words.toLowerCase().split(/\s+/))];
  const matching: { order: string; token: ListedToken }[] = [];
  let Total = 0;
  for (const stored of tokens) {
    yield 1;
    if (!isInReach(stored, args)) continue;
    Total += 1;
    const token = listed(stored, policies, roles);
    const text = textOf(token).toLowerCase();
    if (words.every((word) => text.includes(word))) matching.push({ order: token.Description.toLowerCase(), token });
  }
  const inOrder = yield* sorted(matching, (a, b) => (a.order < b.order ? -1 : Number(a.order > b.order)));
  const Tokens = inOrder.slice(0, TOKENS_MAX).map(({ token }) => token);
  return { value: { Tokens, Matching: matching.length, Total }, isFiltered: false };
}

function listed(token: StoredToken, policies: Names, roles: Names): ListedToken {
  const current = (names: Names, links: readonly AclLink[] = []): AclLink[] =>
    links.filter(({ ID }) => names.has(ID)).map(({ ID }) => ({ ID, Name: names.get(ID)! }));
  const { AccessorID, Description, Local, AuthMethod } = token;
  const { ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] } = token;
  return {
    AccessorID,
    Description,
    Local,
    ...(AuthMethod !== undefined && { AuthMethod }),
    Policies: current(policies, token.Policies),
    Roles: current(roles, token.Roles),
    ServiceIdentities,
    NodeIdentities,
    TemplatedPolicies,
  };
}

function textOf(token: ListedToken): string {
  const { Policies = [], Roles = [], ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] } = token;
  return [
    token.Description,
    token.AccessorID,
    token.AuthMethod,
    ...[...Policies, ...Roles].map(({ Name }) => Name),
    ...ServiceIdentities.map(({ ServiceName }) => ServiceName),
    ...NodeIdentities.map(({ NodeName }) => NodeName),
    ...TemplatedPolicies.flatMap(({ TemplateName, TemplateVariables }) => [TemplateName, TemplateVariables?.name]),
  ].join(" ");
}
