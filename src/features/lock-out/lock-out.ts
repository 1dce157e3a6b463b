// Runs a whole lock-out, on the server that was asked. It is not left to the leader, which may be the compromised node.
import type { TokenSecret } from "../../acl/rights.ts";
import type { Agent } from "../../agent/agent.ts";
import { serverAddress } from "../../agent/pool/member-address.ts";
import { serverTags } from "../../agent/pool/member-tags.ts";
import { some } from "../../doctor/finding.ts";
import type { ActionEndpoint } from "../../rpc/action.ts";
import { authorize } from "../../agent/actions/action.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { StoredToken } from "../../types/acl.ts";
import type { LockOutReport, LockOutRequest, NamedToken } from "../../types/lock-out.ts";
import { uuid } from "../../util/bytes.ts";
import { messageOf } from "../../util/error-reason.ts";
import { invitationCreateForWorker, type WorkerRequest } from "../init/endpoints.ts";
import { openTokens } from "../init/tokens/machine-tokens.ts";
import { workerTokens } from "../invited-worker/known-workers.ts";
import { SECRET_TAG } from "../init/secrets/variables.ts";
import { hasNewToken, planOf } from "./check-request.ts";
import {
  createNewToken,
  type ExposedCredentials,
  exposedCredentialsOf,
  removeNode,
  retryUntil,
  revoke,
  transferLeadershipFrom,
  withWorkers,
} from "./evict.ts";
import { servicesOf } from "../init/node-role.ts";
import { LOCK_OUT_NEEDS, rotationStep, rotationSurvey, type Tally } from "./endpoints.ts";
import { conflict, identityOf, isAmong, PHASE, type Rotation, withRoster } from "../init/keys/rotation.ts";
import { secretOf, type Signer } from "../init/keys/signer.ts";
import { refuseWithoutQuorum } from "./step.ts";

const KEY_BYTES = 32;
const LISTED_MAX = 1000;
/** How many replaced CAs and compromised nodes every agent remembers. */
const RETIRED_MAX = 100;
const WORKER_CUT_OFF =
  "this Worker is cut off, and the old tokens still work there. Replace its PROCONSUL_TOKEN, delete its other local " +
  "tokens and its auth methods, invite it again, and then look for such tokens once more";

const named = ({ AccessorID, Description }: StoredToken): NamedToken => ({ AccessorID, Description });

/** The end of the last lock-out that each agent was asked for. */
const queues = new WeakMap<object, Promise<unknown>>();

/** It goes on if the caller goes away. A repeat waits for it. @throws OperationalError that says what to do. */
export function lockOut(
  agent: Agent,
  signer: Signer,
  request: LockOutRequest,
  token: TokenSecret,
): Promise<LockOutReport> {
  const done = Promise.resolve(queues.get(agent)).then(() => new LockOut(agent, signer, request, token).run());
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
  #token: TokenSecret;
  /** The other datacenters that take part. */
  readonly #others: string[] = [];
  readonly #skipped: LockOutReport["Skipped"][number][] = [];

  constructor(agent: Agent, signer: Signer, request: LockOutRequest, token: TokenSecret) {
    this.#agent = agent;
    this.#signer = signer;
    this.#request = request;
    this.#token = token;
  }

  async run(): Promise<LockOutReport> {
    const agent = this.#agent;
    const { config, lan, datacenter, log } = agent;
    const { ReplaceAuthority, NewToken, DryRun } = this.#request;
    const { keeper } = this.#signer;
    await keeper.catchUp(lan.servers.map(({ address }) => address).filter((each) => each !== serverAddress(config)));
    // The lock-out that this one waited for may have made the new token, and deleted the caller's.
    if (hasNewToken(agent, this.#request)) this.#token = NewToken;
    await agent.route.act(newRequest(authorize, LOCK_OUT_NEEDS, askedBy(this.#token)));
    const { nodes, resumed } = planOf(agent, this.#request, this.#signer.rotationFor(true));
    const survey = await this.#survey(nodes);
    // Tokens and invitations that were made after its end must stay.
    if (resumed?.phase === PHASE.done)
      return this.#report(nodes, DryRun ? survey.tallies : await this.#step(resumed), [], []);
    const services = nodes.flatMap((node) => servicesOf(agent, node) ?? []);
    const Services = [...new Set(services.map(({ Service }) => Service))];
    const reported = survey.tallies.flatMap(({ replicationTokens = [] }) => replicationTokens);
    const exposed = (): Promise<ExposedCredentials> =>
      exposedCredentialsOf(agent, nodes, NewToken, ReplaceAuthority, reported);
    if (DryRun) return this.#report(nodes, survey.tallies, [await exposed()], Services);

    await transferLeadershipFrom(agent, nodes, this.#token);
    // A compromised server would see a new token as long as it gets the log.
    const own = await exposedCredentialsOf(agent, nodes, "", ReplaceAuthority);
    const first = NewToken === "" ? own : withWorkers(agent, own);
    const cutOff = NewToken === "" ? [] : workerTokens(agent.server.state);
    await revoke(agent, first, this.#token);
    const rotation = resumed ?? (await this.#next(nodes, survey.generation + 1));
    log.warn("locking out", { nodes: nodes.join(","), datacenter, generation: rotation.generation });
    for (let { phase } = rotation; phase < PHASE.done; phase++) await this.#step({ ...rotation, phase });
    await transferLeadershipFrom(agent, nodes, this.#token);
    if (NewToken !== "") await this.#switchToken();
    const rest = await exposed();
    await revoke(agent, rest, this.#token);
    for (const node of nodes) await removeNode(agent, node, this.#token);
    const tallies = await this.#step({ ...rotation, phase: PHASE.done });
    for (const [Datacenter, Address] of new Map(cutOff.map((each) => [each.Datacenter, each.WorkerAddress])))
      await this.#keepListed({ Datacenter, Address });
    return this.#report(nodes, tallies, [first, rest], Services);
  }

  /** Makes an invitation that nobody is given. So `doctor` and alerts report the Worker until it is invited again. */
  async #keepListed(worker: WorkerRequest): Promise<void> {
    const { server, log } = this.#agent;
    // The lock-out is done, and its report names the Worker too.
    await this.#act(invitationCreateForWorker, worker, server.federation.primary.Datacenter).catch((error: unknown) =>
      log.warn("failed to keep a Worker listed that was cut off", { datacenter: worker.Datacenter, error }),
    );
  }

  #act<A, R>(endpoint: ActionEndpoint<A, R, Agent>, args: A, datacenter: string): Promise<R> {
    const request = newRequest(endpoint, args, { token: this.#token, datacenter });
    return Promise.resolve().then(() => this.#agent.route.act(request));
  }

  /** Finds out who takes part, before anything changes. */
  async #survey(nodes: readonly string[]): Promise<{ tallies: Tally[]; generation: number }> {
    const agent = this.#agent;
    const { Force, NewToken } = this.#request;
    const excluded = { datacenter: agent.datacenter, nodes };
    const surveys = [await this.#act(rotationSurvey, excluded, "")];
    refuseWithoutQuorum(agent, excluded, surveys[0]!.missed);
    const inPool = agent.wan?.pool?.members.flatMap((each) =>
      each.status === "left" ? [] : (serverTags(each)?.datacenter ?? []),
    );
    const workers = new Set(workerTokens(agent.server.state).map(({ Datacenter }) => Datacenter));
    for (const Datacenter of agent.datacenters().slice(1)) {
      if (!inPool?.includes(Datacenter)) {
        // An invited Worker has none of these keys.
        if (!workers.has(Datacenter)) this.#skipped.push({ Datacenter, Reason: "it is behind a gateway" });
        else if (NewToken !== "") this.#skipped.push({ Datacenter, Reason: WORKER_CUT_OFF });
        continue;
      }
      try {
        surveys.push(await this.#act(rotationSurvey, excluded, Datacenter));
        this.#others.push(Datacenter);
      } catch (error) {
        const Reason = messageOf(error);
        if (!Force)
          throw conflict(`${Datacenter} cannot take the new keys: ${Reason}. Fix that, or add -force to cut it off`);
        this.#skipped.push({ Datacenter, Reason });
      }
    }
    const lost = surveys.flatMap(({ missed }) => missed).filter(({ Running, Recovers }) => Running && !Recovers);
    if (lost.length > 0 && !Force)
      throw conflict(
        `These agents cannot take new keys: ${some(lost.map(({ Node }) => Node))}. ` +
          'They were not set up by "init". Add -force to cut them off',
      );
    return { tallies: surveys, generation: Math.max(...surveys.map(({ progress }) => progress.generation)) };
  }

  async #next(nodes: readonly string[], generation: number): Promise<Rotation> {
    const { platform, datacenter, lan } = this.#agent;
    const { authority: signing, keeper } = this.#signer;
    const last = keeper.rotation;
    const hasDropped = last === null || last.phase >= PHASE.serversDrop;
    const authority = this.#request.ReplaceAuthority ? await signing.successor() : signing;
    const replaced = authority === signing ? [] : [signing.certificate];
    const secrets = authority === signing ? [] : [{ secret: secretOf(signing), generation }];
    const banned = lan.pool.members.flatMap(({ name, tags }) => (isAmong(nodes, name) ? [identityOf(tags)] : []));
    return {
      generation,
      id: uuid(platform.random(16)),
      phase: PHASE.accept,
      datacenter,
      nodes,
      banned: [...new Set([...banned, ...(last?.banned ?? [])])].slice(0, RETIRED_MAX),
      gossipKeys: [platform.random(KEY_BYTES).toBase64()],
      authority: authority.certificate,
      retiring: [
        ...new Set([...replaced, ...(hasDropped || replaced.length === 0 ? [] : [last.authority, ...last.retiring])]),
      ],
      retired: [...(hasDropped ? (last?.retiring ?? []) : []), ...(last?.retired ?? [])].slice(0, RETIRED_MAX),
      floor: (hasDropped ? last?.generation : last.floor) ?? 0,
      server: {
        pem: authority.pem,
        earlier: [...secrets, ...(last?.server?.earlier ?? [])].slice(0, RETIRED_MAX),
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
    await createNewToken(agent, Node, NewToken, this.#token);
    this.#token = NewToken;
    const nobody = { datacenter: "", nodes: [] };
    for (const each of this.#others)
      await retryUntil(agent, `use the new token in ${each}`, () =>
        this.#act(rotationSurvey, nobody, each).then(Boolean),
      );
  }

  #report(
    Nodes: readonly string[],
    tallies: readonly Tally[],
    exposures: readonly ExposedCredentials[],
    services: readonly string[],
  ): LockOutReport {
    const missed = tallies.flatMap((each) => each.missed);
    const tokens = new Map(exposures.flatMap((each) => each.tokens).map((token) => [token.AccessorID, named(token)]));
    // Those of earlier lock-outs too, until they are replaced.
    const left = [...exposures.flatMap((each) => each.open), ...openTokens(this.#agent.server.state)];
    const open = new Map(left.map((token) => [token.AccessorID, token]));
    return {
      Nodes,
      Updated: tallies.reduce((sum, { updated }) => sum + updated, 0),
      MissedCount: missed.length,
      // Those that need the operator come first.
      Missed: missed.toSorted((a, b) => Number(a.Recovers) - Number(b.Recovers)).slice(0, LISTED_MAX),
      Skipped: this.#skipped,
      DeletedTokens: [...tokens.values()].slice(0, LISTED_MAX),
      OpenTokens: [...open.values()].slice(0, LISTED_MAX).map(named),
      DeletedInvitations: [...new Set(exposures.flatMap(({ invitations }) => invitations))],
      Services: services.filter((name) => name !== "consul").slice(0, LISTED_MAX),
      ...(this.#agent.lan.pool.members.some(({ tags }) => SECRET_TAG in tags) && { OutdatesSecrets: true }),
    };
  }
}
