// Runs a whole lock-out, on the server that was asked. It is not left to the leader, which may be the stolen machine.
import type { Asker } from "../../../acl/rights.ts";
import type { Agent } from "../../../agent/agent.ts";
import { serverAddress } from "../../../agent/pool/member-address.ts";
import { isServer, serverTags } from "../../../agent/pool/member-tags.ts";
import type { ActionEndpoint } from "../../../rpc/action.ts";
import { authorize } from "../../../agent/actions/action.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { invalid, OperationalError } from "../../../types/error.ts";
import type { AclToken } from "../../../types/acl.ts";
import type { LockOutReport, LockOutRequest, NamedToken } from "../../../types/lock-out.ts";
import { encodeBase64 } from "../../../util/base64.ts";
import { isUuid, uuid } from "../../../util/bytes.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { quote } from "../../../util/quote.ts";
import { machineTokensOf } from "../machine-tokens.ts";
import { createNewToken, destroy, expel, type Loot, lootOf, newTokenDescription, persist, takeLead } from "./evict.ts";
import { LOCK_OUT_NEEDS, rotationStep, rotationSurvey, type Tally } from "./endpoints.ts";
import { isAmong, PHASE, type Rotation, withRoster } from "./rotation.ts";
import { secretOf, type Signer } from "./signer.ts";
import { refuseWithoutQuorum } from "./step.ts";

const KEY_BYTES = 32;
const LISTED_MAX = 1000;
const NAMED_MAX = 5;
/** Each stays in every agent's file, since a `ca_file` may still have it. */
const RETIRED_MAX = 100;

const conflict = (message: string): OperationalError => new OperationalError("conflict", message);
const named = ({ AccessorID, Description }: AclToken): NamedToken => ({ AccessorID, Description });

/** The end of the last lock-out that each agent was asked for. */
const queues = new WeakMap<object, Promise<unknown>>();

/** It goes on if the caller goes away. A repeat waits for it. @throws OperationalError that says what to do. */
export function lockOut(agent: Agent, signer: Signer, request: LockOutRequest, asker: Asker): Promise<LockOutReport> {
  const done = Promise.resolve(queues.get(agent)).then(() => new LockOut(agent, signer, request, asker).run());
  queues.set(
    agent,
    done.catch(() => {}),
  );
  return done;
}

class LockOut {
  readonly #agent: Agent;
  readonly #signer: Signer;
  readonly #request: LockOutRequest;
  #asker: Asker;
  /** The other datacenters that take part. */
  readonly #others: string[] = [];
  readonly #skipped: LockOutReport["Skipped"][number][] = [];

  constructor(agent: Agent, signer: Signer, request: LockOutRequest, asker: Asker) {
    this.#agent = agent;
    this.#signer = signer;
    this.#request = request;
    this.#asker = asker;
  }

  async run(): Promise<LockOutReport> {
    const agent = this.#agent;
    const { config, lan, server, datacenter, log } = agent;
    const { Node, NewToken, DryRun } = this.#request;
    const { keeper } = this.#signer;
    await keeper.catchUp(lan.servers.map(({ address }) => address).filter((each) => each !== serverAddress(config)));
    // The lock-out that this one waited for may have made the new token, and deleted the caller's.
    if (server.state.aclTokenBySecret(NewToken).value?.Description === newTokenDescription(Node))
      this.#asker = NewToken;
    await agent.route.act(newRequest(authorize, LOCK_OUT_NEEDS, askedBy(this.#asker)));
    const resumed = this.#resumed();
    if (resumed === null) this.#check();
    const nodes = resumed?.nodes ?? this.#nodes();
    const isNewAuthority = resumed ? resumed.retiring.length > 0 : this.#request.ReplaceAuthority;
    const survey = await this.#survey(nodes);
    const Services = [
      ...new Set(
        nodes.flatMap((node) => server.state.nodeServices(node).value?.Services.map(({ Service }) => Service) ?? []),
      ),
    ];
    const loot = (): Promise<Loot> => lootOf(agent, nodes, NewToken, isNewAuthority);
    if (DryRun) return this.#report(nodes, survey.tallies, [await loot()], Services);

    await takeLead(agent, nodes, this.#asker);
    // A stolen server would see a new token as long as it gets the log.
    const first = await lootOf(agent, nodes, "", isNewAuthority);
    await destroy(agent, first, this.#asker);
    const rotation = resumed ?? (await this.#next(nodes, survey.generation + 1));
    log.warn("locking out", { nodes: nodes.join(","), datacenter, generation: rotation.generation });
    for (let { phase } = rotation; phase < PHASE.done; phase++) await this.#step({ ...rotation, phase });
    await takeLead(agent, nodes, this.#asker);
    if (NewToken !== "") await this.#switchToken();
    const rest = await loot();
    await destroy(agent, rest, this.#asker);
    for (const node of nodes) await expel(agent, node, this.#asker);
    return this.#report(nodes, await this.#step({ ...rotation, phase: PHASE.done }), [first, rest], Services);
  }

  /** The rotation that an earlier run of the same command has started, or null. */
  #resumed(): Rotation | null {
    const { Node, ReplaceAuthority } = this.#request;
    const last = this.#signer.rotationFor(true);
    if (last?.datacenter !== this.#agent.datacenter || (ReplaceAuthority && last.retiring.length === 0)) return null;
    if (last.phase !== PHASE.done && !ReplaceAuthority && last.retiring.length > 0) return null;
    if (Node === "") return last.phase !== PHASE.done && last.nodes.length === 0 ? last : null;
    const isSame = isAmong(last.nodes, Node) && (last.phase !== PHASE.done || this.#roleOf(Node) === null);
    if (isSame) this.#checkNewToken(true);
    return isSame ? last : null;
  }

  /** A rotation that did not finish may have given its keys to the machine that is now to be locked out. */
  get #unfinished(): Rotation | null {
    const last = this.#signer.keeper.rotation;
    return last?.phase === PHASE.done ? null : last;
  }

  #nodes(): string[] {
    const { Node } = this.#request;
    const earlier = this.#unfinished?.nodes ?? [];
    return Node === "" || isAmong(earlier, Node) ? [...earlier] : [...earlier, Node];
  }

  /** What a machine is, or was. Null if nothing tells. */
  #roleOf(node: string): "server" | "client" | null {
    const { lan, server } = this.#agent;
    const isIt = (name: string): boolean => isAmong([node], name);
    const services = server.state.nodeServices(node).value?.Services;
    const roster = this.#signer.keeper.rotation?.server?.roster ?? [];
    const invitations = server.state.invitations().value.filter(({ Datacenter }) => Datacenter === "");
    const areServers = [
      ...lan.pool.members.flatMap(({ name, tags }) => (isIt(name) ? [isServer(tags)] : [])),
      ...(services ? [services.some(({ ID }) => ID === "consul")] : []),
      ...roster.flatMap((each) => (isIt(each.node) ? [each.isServer] : [])),
    ];
    // An invitation outlives its machine, whose name another one may have now.
    if (areServers.length === 0 && this.#hasTokens(node))
      areServers.push(
        ...invitations.flatMap(({ Server, UsedBy }) => (UsedBy.some((use) => isIt(use.Node)) ? [Server] : [])),
      );
    return areServers.length === 0 ? null : areServers.includes(true) ? "server" : "client";
  }

  #hasTokens(node: string): boolean {
    const { server, datacenter } = this.#agent;
    return machineTokensOf(server.state.aclTokens().value, node, datacenter).length > 0;
  }

  #check(): void {
    const { config, datacenter } = this.#agent;
    const { Node, ReplaceAuthority, NewToken, Force } = this.#request;
    const unfinished = this.#unfinished;
    if (Node === "" && !ReplaceAuthority) throw invalid("Name the node to lock out");
    if (unfinished !== null && unfinished.datacenter !== datacenter)
      throw conflict(`A lock-out in ${unfinished.datacenter} has not finished. Repeat its command there first`);
    if (
      unfinished !== null &&
      unfinished.retiring.length > 0 &&
      (!ReplaceAuthority || (unfinished.nodes.length > 0 && Node === ""))
    )
      throw conflict(
        'A replacement of the authority has not finished. Repeat its command first: "proconsul doctor" shows it',
      );
    if (Node === "") return this.#checkNewToken(false);
    if (isAmong([config.nodeName], Node))
      throw conflict(`This is ${Node} itself. Send the request to a server that you still trust`);
    const role = this.#roleOf(Node);
    // After a typing error, the stolen machine would get the new keys.
    if (role === null && !Force && !(ReplaceAuthority && this.#hasTokens(Node)))
      throw new OperationalError(
        "not-found",
        `No member or node of ${datacenter} has the name ${quote(Node)}. Compare "proconsul members". If the machine ` +
          'was removed earlier, add -force. If it was a server, use "proconsul authority replace"',
      );
    if (role === "server" && (!ReplaceAuthority || NewToken === ""))
      throw conflict(
        `${Node} is a server, so it has the authority's key and every token. ` +
          `Run "proconsul authority replace -stolen=${Node} -new-token-file=FILE"`,
      );
    this.#checkNewToken(false);
  }

  /** A token that the thief knows must not pass for the new one. */
  #checkNewToken(isRepeat: boolean): void {
    const { Node, NewToken, ReplaceAuthority } = this.#request;
    if ((NewToken !== "") !== (ReplaceAuthority && Node !== ""))
      throw invalid("A stolen server needs Node, ReplaceAuthority and NewToken together");
    if (NewToken === "") return;
    if (!isUuid(NewToken)) throw invalid("The new token's secret must be a UUID. Name a file that does not exist yet");
    const token = this.#agent.server.state.aclTokenBySecret(NewToken).value;
    if (token !== null && !(isRepeat && token.Description === newTokenDescription(Node)))
      throw conflict(
        "The new token exists already, so the stolen server may know it. Name a file that does not exist yet",
      );
  }

  #act<A, R>(endpoint: ActionEndpoint<A, R, Agent>, args: A, datacenter: string): Promise<R> {
    const request = newRequest(endpoint, args, { asker: this.#asker, datacenter });
    return Promise.resolve().then(() => this.#agent.route.act(request));
  }

  /** Finds out who takes part, before anything changes. */
  async #survey(nodes: readonly string[]): Promise<{ tallies: Tally[]; generation: number }> {
    const agent = this.#agent;
    const { Force } = this.#request;
    const excluded = { datacenter: agent.datacenter, nodes };
    const surveys = [await this.#act(rotationSurvey, excluded, "")];
    refuseWithoutQuorum(agent, excluded, surveys[0]!.missed);
    const inPool = agent.wan?.pool?.members.flatMap((each) =>
      each.status === "left" ? [] : (serverTags(each)?.datacenter ?? []),
    );
    for (const Datacenter of agent.datacenters().slice(1)) {
      if (!inPool?.includes(Datacenter)) {
        this.#skipped.push({ Datacenter, Reason: "it is behind a gateway" });
        continue;
      }
      try {
        surveys.push(await this.#act(rotationSurvey, excluded, Datacenter));
        this.#others.push(Datacenter);
      } catch (error) {
        const Reason = messageOf(error);
        if (!Force)
          throw conflict(`${Datacenter} cannot take the new keys: ${Reason}. Mend that, or add -force to cut it off`);
        this.#skipped.push({ Datacenter, Reason });
      }
    }
    const lost = surveys.flatMap(({ missed }) => missed).filter(({ Running, Recovers }) => Running && !Recovers);
    if (lost.length > 0 && !Force)
      throw conflict(
        `${lost.length} running agents cannot take new keys, such as ${lost
          .slice(0, NAMED_MAX)
          .map(({ Node }) => Node)
          .join(", ")}. ` +
          'They run a version before 0.3.0, or "init" did not set them up. Upgrade them, or add -force to cut them off',
      );
    return { tallies: surveys, generation: Math.max(...surveys.map(({ progress }) => progress.generation)) };
  }

  async #next(nodes: readonly string[], generation: number): Promise<Rotation> {
    const { platform, datacenter } = this.#agent;
    const { authority: signing, keeper } = this.#signer;
    const last = keeper.rotation;
    const hasDropped = last === null || last.phase >= PHASE.serversDrop;
    const authority = this.#request.ReplaceAuthority ? await signing.successor() : signing;
    const replaced = authority === signing ? [] : [signing.certificate];
    return {
      generation,
      id: uuid(platform.random(16)),
      phase: PHASE.accept,
      datacenter,
      nodes,
      gossipKeys: [encodeBase64(platform.random(KEY_BYTES))],
      authority: authority.certificate,
      retiring: [
        ...new Set([...replaced, ...(hasDropped || replaced.length === 0 ? [] : [last.authority, ...last.retiring])]),
      ],
      retired: [...(hasDropped ? (last?.retiring ?? []) : []), ...(last?.retired ?? [])].slice(0, RETIRED_MAX),
      floor: (hasDropped ? last?.generation : last.floor) ?? 0,
      server: {
        pem: authority.pem,
        earlier: [...new Set([secretOf(signing), ...(last?.server?.earlier ?? [])])].slice(0, RETIRED_MAX),
        roster: [],
      },
    };
  }

  /** This datacenter goes first. So its phase tells a repeat where to go on. */
  async #step(rotation: Rotation): Promise<Tally[]> {
    const sent = withRoster(rotation, []);
    const tallies: Tally[] = [];
    for (const datacenter of ["", ...this.#others]) tallies.push(await this.#act(rotationStep, sent, datacenter));
    return tallies;
  }

  /** Goes on with the new token, once every datacenter knows it. */
  async #switchToken(): Promise<void> {
    const agent = this.#agent;
    const { Node, NewToken } = this.#request;
    await createNewToken(agent, Node, NewToken, this.#asker);
    this.#asker = NewToken;
    const nobody = { datacenter: "", nodes: [] };
    for (const each of this.#others)
      await persist(agent, `use the new token in ${each}`, () => this.#act(rotationSurvey, nobody, each).then(Boolean));
  }

  #report(
    Nodes: readonly string[],
    tallies: readonly Tally[],
    loots: readonly Loot[],
    services: readonly string[],
  ): LockOutReport {
    const missed = tallies.flatMap((each) => each.missed);
    const tokens = new Map(loots.flatMap((each) => each.tokens).map((token) => [token.AccessorID, named(token)]));
    return {
      Nodes,
      Updated: tallies.reduce((sum, { updated }) => sum + updated, 0),
      MissedCount: missed.length,
      // Those that need the operator come first.
      Missed: missed.toSorted((a, b) => Number(a.Recovers) - Number(b.Recovers)).slice(0, LISTED_MAX),
      Skipped: this.#skipped,
      DeletedTokens: [...tokens.values()].slice(0, LISTED_MAX),
      OpenTokens: loots.flatMap(({ open }) => open.map(named)).slice(0, LISTED_MAX),
      DeletedInvitations: [...new Set(loots.flatMap(({ invitations }) => invitations))],
      Services: services.filter((name) => name !== "consul").slice(0, LISTED_MAX),
    };
  }
}
