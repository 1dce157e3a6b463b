// Admits the requests for ACL endpoints at a server, and sends those about global tokens on to the primary.
import { ACL_FORMAT } from "../../acl/rights.ts";
import { aclsDisabled, type AclView } from "../../endpoint/acl/server-view.ts";
import type { ForPrimary } from "../../endpoint/federation.ts";
import type { Answer } from "../../rpc/answer.ts";
import type { LocalServer } from "../../rpc/route/route-dependencies.ts";
import { noLeader, notLeader } from "../../rpc/errors.ts";
import type { CommandRequest, QueryRequest } from "../../rpc/request.ts";
import type { Author, Command, CommandResult } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import { text } from "../../util/bytes.ts";
import type { ServerFederation } from "../federation/primary-and-replicators.ts";
import type { ServerOptions } from "../server-options.ts";

const RESET_FILE = "acl-bootstrap-reset";

interface AclRequestsHost extends Pick<ServerOptions, "acl" | "platform" | "remote"> {
  readonly server: Pick<LocalServer, "leading" | "reads" | "requests"> & {
    readonly state: StateStore;
    readonly federation: ServerFederation;
    readonly writes: { readonly proposeForClient: AclView["propose"] };
  };
}

/** The ACL services of one server. It checks no permissions. */
export class AclRequests implements AclView {
  readonly #host: AclRequestsHost;

  constructor(host: AclRequestsHost) {
    this.#host = host;
  }

  get hasTokens(): boolean {
    return this.#host.acl.enableTokenReplication || this.#host.server.federation.isPrimary;
  }

  /** Returns the primary's answer, or null if this server answers. @throws OperationalError if ACLs are unavailable. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> | null {
    const { acl, server } = this.#host;
    if (acl.enabled && server.state.formatVersion < ACL_FORMAT && !server.leading)
      return this.#afterCatchingUp(request);
    this.#admit();
    const { elsewhere } = this.#host.server.federation;
    if (elsewhere === null || this.hasTokens || request.endpoint.acl?.readsTokens !== true) return null;
    const { datacenter, forwarded } = elsewhere;
    return this.#host.remote().query({ ...request, datacenter, args: { ...request.args, forwarded } });
  }

  /** Like `query`. The leader decides, because a follower may not have applied a new local token yet. */
  command<A, R>(request: CommandRequest<A, R>): Promise<R> | null {
    const { state, federation, leading } = this.#host.server;
    const { endpoint, args, token, read } = request;
    if (!leading || read.consistency === "stale") throw notLeader();
    this.#admit();
    if (endpoint.acl?.isLocal === undefined) return null;
    if ((args as ForPrimary).forwarded !== undefined) federation.admit(args as ForPrimary);
    if (federation.isPrimary || endpoint.acl.isLocal(args, state, token)) return null;
    return Promise.resolve(this.#host.remote().command({ ...request, endpoint: { ...endpoint, isForPrimary: true } }));
  }

  propose(command: Command, by?: Author): CommandResult | Promise<CommandResult> {
    return this.#host.server.writes.proposeForClient(command, by);
  }

  async takeResetIndex(expected: number): Promise<number> {
    const { blobs } = this.#host.platform;
    const bytes = await blobs.read(RESET_FILE);
    if (bytes === null) return 0;
    const digits = text(bytes).trim();
    if (!/^\d{1,15}$/.test(digits))
      throw new OperationalError("refused", `${RESET_FILE} must hold only a number (reset index: ${expected})`);
    if (Number(digits) === expected) await blobs.delete(RESET_FILE);
    return Number(digits);
  }

  /** A follower may not yet have applied the entry that raised the group's format version. */
  async #afterCatchingUp<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    const { server } = this.#host;
    if (!(await server.reads.isCurrent(request.read.consistency))) throw noLeader();
    this.#admit();
    return server.requests.query(request);
  }

  #admit(): void {
    const { acl, server } = this.#host;
    if (!acl.enabled) throw aclsDisabled();
    if (server.state.formatVersion < ACL_FORMAT)
      throw new OperationalError(
        "refused",
        "ACLs are not available yet: set acl.enabled on the leader, and start all servers",
      );
  }
}
