// The leader's side of invitations: it makes them, and spends their uses. Secrets come in the same way.
import type { Agent } from "../../../agent/agent.ts";
import { serversOf } from "../../../agent/pool/known-servers.ts";
import { serverAddress } from "../../../agent/pool/member-address.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { refused } from "../../../server/consensus/proposal-errors.ts";
import { isRefusal } from "../../../state/commands/descriptor.ts";
import { admission } from "../../../state/commands/invitation.ts";
import { fold } from "../../../state/row-key.ts";
import { invalid, OperationalError } from "../../../types/error.ts";
import type { Invitation } from "../../../types/invitation.ts";
import { utf8, uuid } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import { flag, integer, record, text } from "../../../util/shape-check.ts";
import { checkHolder } from "../../ca/signing-request.ts";
import { type Join, type JoinTokens, type ServerAdmission, subjectOf } from "./join-and-renew-calls.ts";
import type { MachineGrant, InvitationRequest, Inviter, WorkerRequest } from "../endpoints.ts";
import { freeName } from "./free-name.ts";
import { DATACENTER_NAME, DATACENTER_NAME_RULE } from "../init-files.ts";
import { digestOf, formatInvitation, SECRET_BYTES } from "./invitation-text.ts";
import type { Listed } from "../keys/rotation.ts";
import type { Signer } from "../keys/signer.ts";
import { newToken } from "../tokens/machine-tokens.ts";
import { admitClient, admitServer } from "../secrets/admit.ts";
import { joinKeyOf } from "../secrets/secret.ts";
import { inviteWorker } from "./invite-worker.ts";

const DAY_MS = 24 * 3_600_000;
const CLIENT_DAYS_MAX = 365;
/** Each use rewrites the invitation's row. */
const USES_MAX = 1000;
const SERVERS_NAMED_MAX = 5;

const requestForm = record<InvitationRequest>({
  Server: flag,
  Datacenter: text,
  Node: text,
  Uses: integer,
  ttlMs: integer,
});
const workerForm = record<WorkerRequest>({ Datacenter: text, Address: text });

const keyHashOf = async (csr: string): Promise<string> => digestOf(utf8((await subjectOf(csr)).publicKey));

/** The inviter of one server. It works only while that server leads. */
export class ServerInviter implements Inviter {
  readonly #agent: Agent;
  readonly #signer: Signer;
  /** By node name, the admission that is under way. It takes several writes. */
  readonly #admitting = new Set<string>();

  constructor(agent: Agent, signer: Signer) {
    this.#agent = agent;
    this.#signer = signer;
  }

  async create(request: InvitationRequest, CreatedBy: string): Promise<{ invitation: Invitation; text: string }> {
    const { config, platform, server, lan, datacenter } = this.#agent;
    this.#check(request);
    this.#signer.refuseWhileClosed("conflict");
    const { Server, Datacenter, Node, Uses, ttlMs } = request;
    const secret = platform.random(SECRET_BYTES);
    const CreateTime = Math.floor(platform.wall());
    const invitation = {
      ID: uuid(platform.random(16)),
      SecretHash: digestOf(secret),
      Server,
      Datacenter,
      Node,
      Uses,
      CreatedBy,
      CreateTime,
      ExpirationTime: CreateTime + ttlMs,
      UsedBy: [],
    };
    await server.write({ type: "invitation.create", invitation }, "invitation created");
    const known = serversOf(lan.pool.members, datacenter).map(({ address }) => address);
    const { authority } = this.#signer;
    const servers = [...new Set([serverAddress(config), ...known])].slice(0, SERVERS_NAMED_MAX);
    return {
      invitation: { ...invitation, SecretHash: "", CreateIndex: 0, ModifyIndex: 0 },
      text: formatInvitation({
        authorityHash: authority.hash,
        ...(authority.links.length > 0 && { authority: authority.der }),
        secret,
        datacenter,
        domain: config.domain,
        servers,
      }),
    };
  }

  #check(request: InvitationRequest): void {
    if (requestForm(request) !== null) throw malformedCall();
    const { Server, Datacenter, Node, Uses, ttlMs } = request;
    if (Uses < 1 || Uses > USES_MAX) throw invalid(`An invitation has 1 to ${USES_MAX} uses`);
    if (ttlMs <= 0 || ttlMs > (Server ? 1 : CLIENT_DAYS_MAX) * DAY_MS)
      throw invalid(
        `The TTL must be above 0, and at most 24h for a server or ${CLIENT_DAYS_MAX} days for a client agent`,
      );
    if (Node !== "") checkHolder({ kind: "node", name: Node });
    if (Uses > 1 && (Node !== "" || Datacenter !== ""))
      throw invalid("An invitation for one node or a new datacenter has one use");
    if (Datacenter === "") return;
    if (!Server) throw malformedCall();
    this.#checkNewDatacenter(Datacenter);
    if (this.#agent.datacenters().includes(Datacenter))
      throw invalid(
        `The datacenter ${quote(Datacenter)} exists. To add a server to it, create the invitation at one of its agents`,
      );
  }

  #checkNewDatacenter(name: string): void {
    const { isPrimary, primary } = this.#agent.server.federation;
    if (!DATACENTER_NAME.test(name)) throw invalid(DATACENTER_NAME_RULE);
    if (!isPrimary) throw invalid(`Only the primary, ${quote(primary.Datacenter)}, can invite a new datacenter`);
  }

  createForWorker(request: WorkerRequest): Promise<{ ID: string; Invitation: string }> {
    if (workerForm(request) !== null) throw malformedCall();
    this.#checkNewDatacenter(request.Datacenter);
    this.#signer.refuseWhileClosed("conflict");
    return inviteWorker(this.#agent, request);
  }

  admitServer(asked: ServerAdmission): Promise<readonly Listed[]> {
    return this.#alone(String(asked?.node), () => admitServer(this.#agent, this.#signer, asked));
  }

  async #alone<T>(node: string, admit: () => Promise<T>): Promise<T> {
    if (this.#admitting.has(fold(node)))
      throw new OperationalError("refused", `Another machine is joining as ${quote(node)}`);
    this.#admitting.add(fold(node));
    return admit().finally(() => this.#admitting.delete(fold(node)));
  }

  async use(join: Omit<Join, "wallMs">): Promise<MachineGrant> {
    const { platform, server, datacenter } = this.#agent;
    if (!(join?.secret instanceof Uint8Array)) throw malformedCall();
    const { secret, node, csr } = join;
    checkHolder({ kind: "node", name: node });
    const secretHash = digestOf(secret);
    const { authority, keeper } = this.#signer;
    if (secretHash === digestOf(joinKeyOf(authority.pem, datacenter, keeper.progress.generation))) {
      const keyHash = await keyHashOf(csr);
      const tokens = await this.#alone(node, () => admitClient(this.#agent, this.#signer, node, keyHash));
      return { Server: false, Datacenter: "", tokens };
    }
    const find = (): Invitation | null =>
      server.state.invitations().value.find((each) => each.SecretHash === secretHash) ?? null;
    // An unauthorized caller must cost neither a check of a signature nor an entry in the log.
    const keyHash = find() === null ? "" : await keyHashOf(csr);
    const joiner = { node, keyHash, nowMs: Math.floor(platform.wall()) };
    // Only a machine that nothing but its name keeps out may free that name.
    const isNew = admission(find(), joiner, { invitations: [], hasNode: () => false }) === null;
    if (isNew && find()?.Datacenter === "") await freeName(this.#agent, joiner);
    const { state } = server;
    const invitation = find();
    const store = {
      invitations: state.invitations().value,
      hasNode: (name: string) => state.nodeNamed(name) !== null,
    };
    const decided = admission(invitation, joiner, store);
    if (isRefusal(decided)) throw refused(decided);
    const { ID, Server, Datacenter } = invitation as Invitation;
    const kinds: (keyof JoinTokens)[] = Datacenter === "" ? ["agent", "dns"] : ["replication"];
    const holder = { node, datacenter: Datacenter || datacenter, origin: `invitation ${ID}` };
    const tokens = kinds.map((kind) => newToken(kind, holder, platform));
    // A repeat goes through the log too, so that a deposed leader cannot admit anybody.
    const accessors = (await server.write(
      { type: "invitation.use", secretHash, ...joiner, tokens },
      "invitation used",
    )) as string[];
    const secrets = kinds.map((kind, at) => [kind, server.state.aclToken(accessors[at] ?? "").value?.SecretID]);
    if (secrets.some(([, each]) => each === undefined))
      throw new OperationalError(
        "permission-denied",
        `the tokens of ${quote(node)} from invitation ${ID} were deleted`,
      );
    return { Server, Datacenter, tokens: Object.fromEntries(secrets) };
  }
}
