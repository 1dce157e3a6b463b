// What the endpoints of /v1/acl share: https://developer.hashicorp.com/consul/api-docs/acl
import { sha256 } from "@noble/hashes/sha2.js";
import { type TokenSecret, type Need, toRead, toWrite } from "../../acl/rights.ts";
import type { AclAction, CommandResult } from "../../state/command.ts";
import type { StoreRead } from "../../state/reads/results.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError, refused } from "../../types/error.ts";
import { andThen } from "../../util/and-then.ts";
import { isUuid, utf8, uuid } from "../../util/bytes.ts";
import { type CommandEndpoint, everything, keyOf, type PrepareContext, type QueryEndpoint } from "../endpoint.ts";
import type { CommandChecks, GatewayRoute } from "../gateway-checks.ts";

/** The `needs` of a read of ACL records. */
export const aclRead = (): readonly Need[] => [toRead("acl")];

/** Returns `id`. @throws OperationalError if it is not a UUID. */
export function requireAclId(id: string, noun: string): string {
  if (!isUuid(id)) throw refused(`${noun} ID is missing or an invalid UUID`);
  return id;
}

/** Defines a query that needs acl:read. */
export function aclQuery<A, R>(
  name: string,
  gateway: GatewayRoute,
  run: (state: StateStore, args: A) => StoreRead<R>,
): QueryEndpoint<A, R> {
  const key = (args: A): string => keyOf(name, JSON.stringify(args));
  return { kind: "query", name, gateway, acl: {}, needs: aclRead, visible: everything, run, key };
}

/** The definition of an ACL write. By default it needs acl:write. */
interface AclWrite<A, R> extends Partial<
  Pick<CommandEndpoint<A, R>, "needs" | "isForPrimary" | "acl" | "usesPatterns">
> {
  readonly name: string;
  readonly gateway: CommandChecks;
  /** The type of the command that `build` returns. */
  readonly type: AclAction["type"];
  /**
   * The credential of a write that needs no token but returns one, such as a login. A repeated write gets the first
   * one's result by its write ID. The new token's accessor is derived from the credential too, so whoever knows only
   * that ID cannot fetch the token.
   */
  credential?(args: A): string;
  /** @param accessor the accessor that the new token must have, or null for a random one. */
  build(context: PrepareContext, args: A, token: TokenSecret, accessor: string | null): AclAction | Promise<AclAction>;
  /** Reads the result for the row that was written. Null if the row is gone. */
  result(state: StateStore, id: string): R | null;
}

/** Defines a write. If it is repeated, it answers with the row that the first attempt wrote. */
export function aclCommand<A, R>({
  type,
  build,
  result,
  credential,
  ...declared
}: AclWrite<A, R>): CommandEndpoint<A, R> {
  const reply = (state: StateStore, applied: CommandResult, accessor: string | null): R => {
    if (!applied.ok) throw new OperationalError(applied.error.code, applied.error.message);
    const { value } = applied;
    if (typeof value !== "string" || !value.startsWith(`${type} ${accessor ?? ""}`))
      throw new OperationalError("invalid-request", "the write ID belongs to another write");
    const found = result(state, value.slice(type.length + 1));
    if (found === null) throw new OperationalError("conflict", "the record was written, but has since been deleted");
    return found;
  };
  return {
    kind: "command",
    acl: {},
    needs: () => [toWrite("acl")],
    ...declared,
    prepare(context, args, { token, write, by } = { token: "", write: null }) {
      const accessor =
        write === null || credential === undefined
          ? null
          : uuid(sha256(utf8(keyOf(write[0], write[1], credential(args)))));
      const propose = async (): Promise<CommandResult> => {
        const command = await build(context, args, token, accessor);
        return context.acl.propose(write === null ? command : { ...command, once: write }, by);
      };
      const earlier = write === null ? undefined : context.state.resultOf(write);
      return { answer: andThen(earlier ?? propose(), (applied) => reply(context.state, applied, accessor)) };
    },
  };
}
