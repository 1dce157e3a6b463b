// The registration of a program under `run`, at one agent or at one of several. DESIGN.md says what outlives the
// program.
//
// With several agents, the instance moves to another if its agent fails. A "copy" is its registration at one agent, and
// its "home" is the agent that has it at present. Each `run` process puts a random "mark" in the notes of its check.
// That tells its copies from those of a predecessor or successor: an earlier or later process for the same instance.
import type { CheckOutcome } from "../../check/alias.ts";
import type { CommandClient } from "../../client/command-client.ts";
import { atAgent, type AgentTarget } from "../../client/registration/at-agent.ts";
import { MovingTarget } from "../../client/registration/moving.ts";
import { addressOf, idWith, type RegisteredService, type RegistrationTarget } from "../../client/registration/place.ts";
import { ANSWER_MS, HEDGE_MS } from "../../client/retries-and-timeouts.ts";
import type { ClientError } from "../../client/transport.ts";
import type { AgentServiceHealth, ServiceEntry } from "../../client/types.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import { awaitsRun, ENDED_CHECK, isSilentSinceRestart } from "../../types/heartbeat-check.ts";
import { askAll, type LocalCopy } from "./agents.ts";
import {
  isDiscovered,
  isHealthy,
  limited,
  maintenanceOf,
  markOf,
  type Means,
  ownCheckOf,
  untilCatalog,
} from "./catalog.ts";
import { durationText } from "./flags.ts";
import { withPresentToken } from "./present-token.ts";

/** The least time for which an instance may be critical before its agent removes it. */
const FORGET_MIN_MS = 60_000;
/** How long an instance in maintenance waits for its successor. */
const KEPT_MS = 86_400_000;
/** With several agents, how often to look for copies that predecessors have left. */
const TIDY_MS = 15_000;
const STOPPED = "The program was stopped during maintenance. Its successor will stay in maintenance";

/** True for a copy whose program has crashed, or was stopped in maintenance. `run` then renames its check. */
const hasEnded = (copy: AgentServiceHealth): boolean => ownCheckOf(copy)?.Name === ENDED_CHECK;

/**
 * True for a copy that an agent has restored at its restart, and that has had no heartbeat since. The instance may have
 * moved meanwhile, and the maintenance that the copy shows may have ended.
 */
function isRevived(copy: AgentServiceHealth): boolean {
  const check = ownCheckOf(copy);
  return check !== undefined && awaitsRun(check.Name, check.Notes) && isSilentSinceRestart(check.Output);
}

/** One agent, and the instance's registration there. */
interface Home {
  readonly client: CommandClient;
  readonly copy: AgentTarget;
}

/** What the agents and the catalog hold about one program. Its methods throw ClientError, or their signal's reason. */
export class ProgramInstance {
  /** How long it may be critical before its agent removes it. */
  readonly forgetMs: number;
  readonly #means: Means;
  readonly #service: RegisteredService;
  readonly #mark: string;
  readonly #target: RegistrationTarget;
  /** The agent that has taken the last report. */
  #home: Home | undefined;
  #hasOldCopies = false;
  #tidyAt: number;

  constructor(means: Means, service: RegisteredService, ttlMs: number) {
    const { io, client, agents } = means;
    this.forgetMs = Math.max(FORGET_MIN_MS, 10 * ttlMs);
    this.#means = means;
    this.#service = service;
    this.#tidyAt = io.now() + TIDY_MS;
    this.#mark = io.random(4).toHex();
    const times = { TTL: durationText(ttlMs), DeregisterCriticalServiceAfter: durationText(this.forgetMs) };
    const copyAt = ({ transport }: CommandClient): AgentTarget =>
      withPresentToken(atAgent(transport, service, this.#mark, times, [], true), transport);
    const targetAt = (at: CommandClient): RegistrationTarget => {
      const home = { client: at, copy: copyAt(at) };
      return {
        get id() {
          return home.copy.id;
        },
        report: (status, output, signal) => this.#reportTo(home, { status, output }, signal),
        leave: (signal) => home.copy.leave(signal),
      };
    };
    this.#target =
      agents.length === 1
        ? targetAt(client)
        : new MovingTarget({
            transport: client.transport,
            places: agents.map((at) => ({
              address: at.transport.identity({}).base,
              agent: at.transport,
              copy: targetAt(at),
            })),
            service,
            ttlMs,
            now: () => io.now(),
            sleep: (ms, signal) => io.sleep(ms, signal),
            background: true,
          });
  }

  /** Its present ID. */
  get id(): string {
    return this.#target.id;
  }

  /** Registers it if necessary, and gives its status. */
  async report({ status, output }: CheckOutcome, signal: AbortSignal): Promise<void> {
    await this.#target.report(status, output, signal);
    const { io, agents } = this.#means;
    if (agents.length > 1 && io.now() >= this.#tidyAt) {
      this.#tidyAt = io.now() + TIDY_MS;
      void limited(io, ANSWER_MS, null, (inner) => this.#removeLatePredecessors(inner)).catch(() => {});
    }
    if (!this.#hasOldCopies) return;
    // Without a leader this cannot work yet, which must not delay the heartbeats.
    await limited(io, HEDGE_MS, signal, (inner) => this.#dropOldCopies(status, inner)).catch(() => {});
  }

  /**
   * Registers it again after a report. While a check stays critical, its agent holds back a new output, and in the
   * end removes the instance with its maintenance mode. This prevents both.
   */
  async restate({ status, output }: CheckOutcome, signal: AbortSignal): Promise<void> {
    await this.#home?.copy.registerAgain(status, output, signal);
  }

  /** Sleeps between reports. It ends early if the instance must move to another agent. */
  pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.#target.pause?.(ms, signal) ?? this.#means.io.sleep(ms, signal);
  }

  /** Deregisters it, unless a successor has its ID. In maintenance, it stays for a successor. */
  async leave(signal: AbortSignal): Promise<void> {
    const { io, client, agents } = this.#means;
    if (agents.length === 1) return this.#leaveAgents(signal);
    // An agent that has died cannot tell the catalog.
    await limited(io, HEDGE_MS, signal, (inner) => this.#leaveAgents(inner)).catch(() => {});
    if (this.#home === undefined) return;
    await deregister(client, (await this.#inCatalog(client, signal)).filter(isDiscovered), signal);
  }

  /** Leaves it behind as critical, so that people learn of the crash. */
  async fail(output: string, signal: AbortSignal): Promise<void> {
    // A program that could not have its port must not take the instance from the one that has it.
    if (this.#home === undefined && (await this.#predecessors(signal)).some((each) => this.#isRunningHere(each)))
      return;
    try {
      await this.report({ status: "critical", output }, signal);
      await this.#end(output, await this.isInMaintenance(signal), signal);
    } catch (error) {
      // A successor has its ID.
      if ((error as ClientError).status !== 409) throw error;
    }
  }

  /** Waits until the catalog no longer offers it. */
  async untilGone(signal: AbortSignal): Promise<void> {
    await untilCatalog(this.#means, this.#service.Name, signal, ({ value }) =>
      value.filter(isDiscovered).every((entry) => markOf(entry) !== this.#mark),
    );
  }

  /** Whether its agent has it in maintenance. */
  async isInMaintenance(signal: AbortSignal): Promise<boolean> {
    const own = await this.#atHome(signal);
    return own !== undefined && maintenanceOf(own) !== undefined;
  }

  /** The address of its node. Undefined until both are registered. */
  async nodeAddress(signal: AbortSignal): Promise<string | undefined> {
    const node = (await this.#atHome(signal))?.Checks?.[0]?.Node;
    if (node === undefined) return undefined;
    return (await this.#means.client.catalog.node(node, { consistency: "stale", signal })).value?.Node.Address;
  }

  async #reportTo(home: Home, { status, output }: CheckOutcome, signal: AbortSignal): Promise<void> {
    if (home === this.#home) return void (await home.copy.report(status, output, signal));
    const isMove = this.#home !== undefined;
    const { maintenance, replaced } = await (isMove ? this.#leftBehind(home, signal) : this.#succeed(home, signal));
    if (maintenance !== undefined) {
      await home.copy.report("critical", output, signal);
      await home.client.agent.serviceMaintenance(home.copy.id, true, maintenance, { signal });
    }
    await home.copy.report(status, output, signal);
    this.#home = home;
    this.#hasOldCopies ||= isMove;
    await this.#remove(replaced, signal);
  }

  async #remove(copies: readonly LocalCopy[], signal: AbortSignal): Promise<void> {
    await Promise.allSettled(copies.map(({ at, Service }) => at.agent.deregisterService(Service.ID, { signal })));
  }

  /** A predecessor's agent may have been down at the start. Its copy would pass an old maintenance to a successor. */
  async #removeLatePredecessors(signal: AbortSignal): Promise<void> {
    const here = (await this.#predecessors(signal)).filter(
      ({ Service }) => addressOf(Service) === addressOf(this.#service),
    );
    await this.#remove(
      here.filter((each) => hasEnded(each) || isRevived(each)),
      signal,
    );
  }

  /** Makes room for the first registration. A predecessor with this address at the same agent is simply overwritten. */
  async #succeed(home: Home, signal: AbortSignal): Promise<Inheritance> {
    const found = await this.#predecessors(signal);
    const here = found.filter(({ Service }) => addressOf(Service) === addressOf(this.#service));
    const revived = this.#means.agents.length > 1 ? here.filter(isRevived) : [];
    await this.#remove(revived, signal);
    const replaced = here.filter((each) => each.at !== home.client && !revived.includes(each));
    // Without a given ID, an instance in maintenance waits for a program at its own address.
    const ended = found.find((each) => hasEnded(each) && (this.#service.ID || maintenanceOf(each) === undefined));
    if (here.length === 0) await ended?.at.agent.deregisterService(ended.Service.ID, { signal });
    return { maintenance: replaced.map(maintenanceOf).find((reason) => reason !== undefined), replaced };
  }

  /** Its last agent may be dead, so only the catalog knows what was set there. This needs no leader. */
  async #leftBehind({ client }: Home, signal: AbortSignal): Promise<Inheritance> {
    const copies = await this.#inCatalog(client, signal, "stale");
    const latest = copies.toSorted((a, b) => b.Service.CreateIndex! - a.Service.CreateIndex!)[0];
    return { maintenance: latest && maintenanceOf(latest), replaced: [] };
  }

  /** The instances of earlier processes that may have run with the same flags. */
  async #predecessors(outer: AbortSignal): Promise<LocalCopy[]> {
    const { Name, ID } = this.#service;
    const found = await askAll(this.#means, outer, async (at, signal) =>
      (await at.agent.serviceHealthByName(Name, { signal })).map((local) => ({ ...local, at })),
    ).catch(ifForbidden([]));
    const idsOf = (copy: LocalCopy): string[] =>
      ID === undefined ? [Name, idWith(Name, addressOf(copy.Service)), idWith(Name, markOf(copy) ?? "")] : [ID];
    return found.flat().filter((copy) => idsOf(copy).includes(copy.Service.ID) && markOf(copy) !== this.#mark);
  }

  #isRunningHere(copy: LocalCopy): boolean {
    return addressOf(copy.Service) === addressOf(this.#service) && !hasEnded(copy);
  }

  async #leaveAgents(signal: AbortSignal): Promise<void> {
    if (await this.isInMaintenance(signal)) await this.#end(STOPPED, true, signal);
    else await this.#target.leave(signal);
  }

  async #end(output: string, isInMaintenance: boolean, signal: AbortSignal): Promise<void> {
    const { copy } = this.#home!;
    await copy.report("critical", output, signal);
    const forgetAfter = durationText(isInMaintenance ? KEPT_MS : this.forgetMs);
    await copy.registerAgain("critical", output, signal, {
      Name: ENDED_CHECK,
      DeregisterCriticalServiceAfter: forgetAfter,
    });
  }

  /** After a move, the catalog would list it at a dead agent until that returns. */
  async #dropOldCopies(status: CheckOutcome["status"], signal: AbortSignal): Promise<void> {
    const own = await this.#atHome(signal);
    const { client } = this.#home!;
    const copies = await this.#inCatalog(client, signal);
    const present = copies.find(({ Node }) => Node.Node === own?.Checks?.[0]?.Node);
    if (present === undefined || (status === "passing" && !isHealthy(present) && copies.some(isHealthy))) return;
    const old = copies.filter((each) => each !== present);
    await deregister(client, old, signal);
    this.#hasOldCopies = false;
  }

  async #atHome(signal: AbortSignal): Promise<AgentServiceHealth | undefined> {
    const local = await this.#home?.client.agent.serviceHealth(this.#home.copy.id, { signal }).catch(ifForbidden(null));
    return local && markOf(local) === this.#mark ? local : undefined;
  }

  async #inCatalog(
    at: CommandClient,
    signal: AbortSignal,
    consistency: "stale" | "consistent" = "consistent",
  ): Promise<ServiceEntry[]> {
    const { value } = await at.health.service(this.#service.Name, { consistency, signal });
    return value.filter((entry) => markOf(entry) === this.#mark);
  }
}

/** This needs only `service:write`, on any node. */
async function deregister(at: CommandClient, entries: readonly ServiceEntry[], signal: AbortSignal): Promise<void> {
  for (const { Node, Service } of entries)
    await at.catalog
      .deregister({ Node: Node.Node, ServiceID: Service.ID }, { signal })
      .catch((error: unknown) => errorMeans(error, "not-registered") || Promise.reject(error as Error));
}

/** What a new registration takes over from others. */
interface Inheritance {
  /** The reason, if the instance must be in maintenance. */
  readonly maintenance: string | undefined;
  /** To be deregistered once the new one is there. */
  readonly replaced: readonly LocalCopy[];
}

/** A proxy may forbid the routes for an agent's view of health. The instance then does without. */
const ifForbidden =
  <T>(fallback: T) =>
  (error: ClientError): T => {
    if (error.status !== 403) throw error;
    return fallback;
  };
