// What a server and its ACL endpoints know about each other.
import type { TokenSecret } from "../../acl/rights.ts";
import type { Author, Command, CommandResult } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";

/** Says which datacenter runs an ACL endpoint. By default it is the one that was asked. */
export interface AclPlacement<A> {
  /** A query that goes to the primary if this datacenter does not replicate tokens. */
  readonly readsTokens?: true;
  /** For a command about a token: whether that token is local. If it is not, the command goes to the primary. */
  isLocal?(args: A, state: StateStore, token: TokenSecret): boolean;
}

/** The ACL services of the leader. */
export interface AclView {
  /** True in the primary and in secondaries that replicate tokens. Others have no local tokens or auth methods. */
  readonly hasTokens: boolean;
  /** Returns the number in the bootstrap reset file, or 0 without a file. Deletes the file if it holds `expected`. */
  takeResetIndex(expected: number): Promise<number>;
  propose(command: Command, by?: Author): CommandResult | Promise<CommandResult>;
}

/** The error of every ACL request while ACLs are off. */
export const aclsDisabled = (): OperationalError =>
  new OperationalError("unsupported", "ACL support disabled", { status: 401, subcode: "acls-disabled" });

/** @throws OperationalError unless this datacenter can have local tokens and auth methods. */
export function requireLocalTokens({ hasTokens }: AclView): void {
  if (!hasTokens)
    throw new OperationalError(
      "refused",
      "Local tokens are disabled: set acl.enable_token_replication on the servers of this datacenter",
    );
}
