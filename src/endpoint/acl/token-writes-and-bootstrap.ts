// Writes of tokens, and the bootstrap: https://developer.hashicorp.com/consul/api-docs/acl/tokens
// A local token is written in the datacenter that was asked, and a global one in the primary.
import { ANONYMOUS_ACCESSOR_ID, RESERVED_ID_PREFIX } from "../../acl/builtin.ts";
import { hashedToken, managementToken } from "../../acl/new-token.ts";
import { nothingToDelete } from "../../state/acl/rows.ts";
import { bootstrapRefusal } from "../../state/acl/tokens.ts";
import { fold } from "../../state/row-key.ts";
import type { StateStore } from "../../state/store.ts";
import type { StoredToken } from "../../types/acl.ts";
import { OperationalError, refused } from "../../types/error.ts";
import { isUuid } from "../../util/bytes.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { quote } from "../../util/quote.ts";
import { type CommandEndpoint, noToken, type PrepareContext } from "../endpoint.ts";
import type { ForPrimary } from "../federation.ts";
import { aclCommand, requireAclId } from "./endpoint.ts";
import { type LinkedGrants, resolveGrants, withCurrentLinks } from "./links.ts";
import { isInReach } from "./token-reads.ts";
import { requireLocalTokens } from "./server-view.ts";

/** The shortest lifetime of a token. */
export const TOKEN_TTL_MIN_MS = 60_000;
/** The end of the year 9999. RFC 3339 cannot express later times. */
const TIME_MAX_MS = 253_402_300_799_999;

/** A token as a client sends it. Absent strings are empty. */
interface TokenDraft extends LinkedGrants, ForPrimary {
  AccessorID: string;
  SecretID: string;
  Description: string;
  Local: boolean;
  AuthMethod: string;
  ExpirationTime: number | null;
  /** In nanoseconds, or 0. */
  ExpirationTTL: number;
}

type ByAccessor = ForPrimary & { id: string };

/** The result of a command that has written a token. */
export function writtenToken(state: StateStore, id: string): StoredToken | null {
  const token = state.aclToken(id).value;
  return token && withCurrentLinks(state, token);
}

/** Consul's error for a read of an unknown token. */
export const NO_SUCH_TOKEN = "token does not exist: ACL not found";

const isLocal = ({ id }: ByAccessor, state: StateStore): boolean => state.aclToken(id).value?.Local === true;

/** Creates a token. */
export const aclTokenCreate: CommandEndpoint<TokenDraft, StoredToken> = aclCommand({
  name: "acl.token-create",
  gateway: { route: "/v1/acl/token", isWrite: true, values: null },
  type: "acl.token-set",
  acl: { isLocal: ({ Local }) => Local },
  build({ state, wallMs, newId, acl }, draft) {
    const { Description, Local } = draft;
    if (Local) requireLocalTokens(acl);
    if (draft.AuthMethod !== "") throw refused("AuthMethod field is disallowed outside of login");
    const AccessorID = givenId("AccessorID", draft.AccessorID) || newId();
    const SecretID = givenId("SecretID", draft.SecretID) || newId();
    if (fold(AccessorID) === fold(SecretID)) throw refused("Invalid Token: SecretID must differ from AccessorID");
    const grants = resolveGrants(state, draft, "token", Local);
    const fields = { AccessorID, SecretID, Description, ...grants, Local, ...expiryOf(draft, wallMs) };
    return { type: "acl.token-set", token: hashedToken({ ...fields, CreateTime: wallMs }), isNew: true };
  },
  result: writtenToken,
});

/** Replaces a token's description and grants. */
export const aclTokenUpdate: CommandEndpoint<TokenDraft, StoredToken> = aclCommand({
  name: "acl.token-update",
  gateway: { route: "/v1/acl/token/*", isWrite: true, values: null },
  type: "acl.token-set",
  acl: { isLocal: ({ AccessorID }, state) => isLocal({ id: AccessorID }, state) },
  build(context, draft) {
    const before = liveToken(context, { ...draft, id: draft.AccessorID });
    if (before === null) throw refused(`Cannot find token ${quote(draft.AccessorID)}`);
    const { AccessorID, SecretID, Local, AuthMethod, ExpirationTime, CreateTime } = before;
    if (draft.SecretID !== "" && context.state.aclTokenBySecret(draft.SecretID).value?.AccessorID !== AccessorID)
      throw refused("Changing a token's SecretID is not permitted");
    if (draft.Local !== Local) throw refused(`Cannot toggle local mode of ${AccessorID}`);
    if (draft.AuthMethod !== "" && draft.AuthMethod !== AuthMethod)
      throw refused(`Cannot change AuthMethod of ${AccessorID}`);
    if (draft.ExpirationTTL !== 0 || (draft.ExpirationTime ?? ExpirationTime) !== ExpirationTime)
      throw refused(`Cannot change expiration time of ${AccessorID}`);
    const token = hashedToken({
      AccessorID,
      SecretID,
      Description: draft.Description,
      ...resolveGrants(context.state, draft, "token", Local),
      Local,
      ...(AuthMethod !== undefined && { AuthMethod }),
      ...(ExpirationTime !== undefined && { ExpirationTime }),
      CreateTime,
    });
    return { type: "acl.token-set", token, isNew: false };
  },
  result: writtenToken,
});

/** Copies a token under new IDs. The copy expires with the original. */
export const aclTokenClone: CommandEndpoint<ByAccessor & { description: string }, StoredToken> = aclCommand<
  ByAccessor & { description: string },
  StoredToken
>({
  name: "acl.token-clone",
  gateway: { route: "/v1/acl/token/*", isWrite: true, values: null },
  type: "acl.token-set",
  acl: { isLocal },
  build(context, args) {
    const original = liveToken(context, args);
    if (original === null) throw new OperationalError("permission-denied", NO_SUCH_TOKEN, { subcode: "no-such-token" });
    if (original.AuthMethod !== undefined) throw refused("Cannot clone a token created from an auth method");
    const token = hashedToken({
      ...withCurrentLinks(context.state, original),
      AccessorID: context.newId(),
      SecretID: context.newId(),
      Description: args.description || original.Description,
      CreateTime: context.wallMs,
    });
    return { type: "acl.token-set", token, isNew: true };
  },
  result: writtenToken,
});

/** Deletes a token. */
export const aclTokenDelete: CommandEndpoint<ByAccessor, true> = aclCommand({
  name: "acl.token-delete",
  gateway: { route: "/v1/acl/token/*", isWrite: true, values: null },
  type: "acl.token-delete",
  acl: { isLocal },
  build({ state }, args, token) {
    const id = requireAclId(args.id, "Accessor");
    if (id === ANONYMOUS_ACCESSOR_ID) throw refused("Delete operation not permitted on the anonymous token");
    const stored = state.aclToken(id).value;
    if (!isInReach(stored, args)) throw new OperationalError("not-found", nothingToDelete("token").message);
    if (stored.AccessorID === state.aclTokenBySecret(token).value?.AccessorID)
      throw refused("Deletion of the request's authorization token is not permitted");
    return { type: "acl.token-delete", id };
  },
  result: () => true,
});

/** Creates the first management token. It works once, and once more after each reset. */
export const aclTokenBootstrap: CommandEndpoint<{ secret: string }, StoredToken> = aclCommand({
  name: "acl.bootstrap",
  gateway: { route: "/v1/acl/bootstrap", isWrite: true, values: null },
  type: "acl.bootstrap",
  needs: noToken,
  credential: ({ secret }) => secret,
  async build({ state, federation, datacenter, acl, newId, wallMs }, { secret }, _token, accessor) {
    const primary = federation.primary.Datacenter;
    if (primary !== datacenter)
      throw refused(`ACL support disabled: bootstrap ACLs in the primary datacenter, ${primary}`);
    const SecretID = givenId("BootstrapSecret", secret) || newId();
    const expected = state.aclResetIndex();
    const resetIndex = expected === 0 ? 0 : await acl.takeResetIndex(expected);
    // The store checks this again when it applies the command. Refusing here too stops anonymous requests from filling
    // the Raft log.
    const refusal = bootstrapRefusal(expected, resetIndex);
    if (refusal !== null) throw new OperationalError(refusal.code, refusal.message);
    const Description = "Bootstrap Token (Global Management)";
    const token = managementToken({ AccessorID: accessor ?? newId(), SecretID, Description, CreateTime: wallMs });
    return { type: "acl.bootstrap", token, resetIndex };
  },
  result: writtenToken,
});

function liveToken({ state, wallMs }: PrepareContext, args: ByAccessor): StoredToken | null {
  const token = state.aclToken(requireAclId(args.id, "Accessor")).value;
  return isInReach(token, args) && (token.ExpirationTime ?? Infinity) > wallMs ? token : null;
}

function givenId(field: string, id: string): string {
  if (id !== "" && !isUuid(id)) throw refused(`Invalid Token: ${field} - not a valid UUID`);
  if (id.startsWith(RESERVED_ID_PREFIX))
    throw refused(`Invalid Token: ${field} - UUIDs with the prefix ${quote(RESERVED_ID_PREFIX)} are reserved`);
  return id;
}

function expiryOf({ ExpirationTime, ExpirationTTL }: TokenDraft, nowMs: number): Pick<StoredToken, "ExpirationTime"> {
  if (ExpirationTTL < 0) throw refused(`Token Expiration TTL '${formatDuration(ExpirationTTL)}' should be > 0`);
  if (ExpirationTTL === 0 && ExpirationTime === null) return {};
  if (ExpirationTTL !== 0 && ExpirationTime !== null)
    throw refused("Token Expiration TTL and Expiration Time cannot both be set");
  const ttlMs = ExpirationTime === null ? ExpirationTTL / nsPerMs : ExpirationTime - nowMs;
  if (ttlMs < 0) throw refused("ExpirationTime cannot be before CreateTime");
  if (ttlMs < TOKEN_TTL_MIN_MS)
    throw refused(
      `ExpirationTime cannot be less than 1m0s in the future (was ${formatDuration(Math.round(ttlMs * nsPerMs))})`,
    );
  return expiryAfter(nowMs, ttlMs);
}

/** The expiry of a token that lives for `ttlMs`. @throws OperationalError `refused` */
export function expiryAfter(nowMs: number, ttlMs: number): Pick<StoredToken, "ExpirationTime"> {
  if (nowMs + ttlMs > TIME_MAX_MS) throw refused("ExpirationTime cannot be after the year 9999");
  return { ExpirationTime: Math.round(nowMs + ttlMs) };
}
