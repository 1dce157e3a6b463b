// What must hold of the agents' certificates: during the faults, after them, and when the next renewal is due.
import type { Reference } from "../check/reference.ts";
import type { Demand } from "../simulate.ts";
import type { World } from "../world.ts";
import type { Machine } from "./machine.ts";
import { DAY_MS, type SecureSite } from "./site.ts";
import { isValidAt } from "./tls.ts";

const VALID = "every agent has a valid certificate";
const KEPT = "a valid certificate is not given up";
const IN_TIME = "certificates are renewed at half time";
const REVOKED = "a deleted token renews nothing";

/** An agent reads its clock once a minute. */
const LOOK_MS = 65_000;
/** A call that began during the faults may time out at several servers, and the longest pause follows. */
const RENEWED_MS = 150_000;
/** Half of a certificate's life, and a little more. */
const DUE_MS = 15.5 * DAY_MS;

export class Certificates {
  readonly #world: World;
  readonly #site: SecureSite;
  readonly #reference: Reference;
  /** The client agent whose token is deleted at the end. */
  #revoked: Machine | null = null;
  /** When its renewals must have ended. */
  #revokedAtMs = Infinity;

  constructor(world: World, site: SecureSite, reference: Reference) {
    this.#world = world;
    this.#site = site;
    this.#reference = reference;
    for (const machine of site.machines) this.#watch(machine);
    site.onMachine = (machine) => this.#watch(machine);
  }

  /** Servers need nobody's help. */
  get ofServers(): Demand {
    const site = this.#site;
    const isServing = ({ agent }: Machine): boolean => agent.kind === "server" && agent.started;
    const problem = (): string | null => this.#invalid(site.machines.filter(isServing));
    return { checker: VALID, withinMs: LOOK_MS, begin: () => site.setClocks(), problem };
  }

  /** This includes the machines that have yet to join. */
  get ofAll(): Demand {
    const problem = (): string | null => this.#invalid(this.#site.machines.filter(({ agent }) => !agent.retired));
    return { checker: VALID, withinMs: RENEWED_MS, problem };
  }

  /** One client agent loses its token. Then half a life passes, and all others must renew. */
  get nextRenewal(): readonly Demand[] {
    const world = this.#world;
    const site = this.#site;
    const token = (): string => this.#revoked?.agent.running?.agent.tokens.agent ?? "";
    const revoke = (): void => {
      this.#revoked = site.machines.findLast(({ agent }) => agent.kind === "client") ?? null;
      const accessor = this.#reference.state.aclTokenBySecret(token()).value?.AccessorID;
      if (accessor !== undefined) void site.request("DELETE", `/v1/acl/token/${accessor}`);
    };
    const holder = (): string | null => {
      const server = world.running.find((each) => each.server!.state.aclTokenBySecret(token()).value !== null);
      return server === undefined ? null : `${server.name} still has the token`;
    };
    const age = (): void => {
      this.#revokedAtMs = world.now;
      site.skip(DUE_MS);
    };
    const late = (): string | null => {
      const isOld = ({ tls }: Machine): boolean => tls!.leaf!.notAfterMs < site.wallMs + DUE_MS;
      const old = site.machines.find((machine) => machine !== this.#revoked && isOld(machine));
      if (old !== undefined) return `${old.agent.name} has not renewed`;
      return world.now < this.#revokedAtMs + 60_000 ? "not every agent has read its clock" : null;
    };
    return [
      { checker: REVOKED, withinMs: LOOK_MS, begin: revoke, problem: holder },
      { checker: IN_TIME, withinMs: RENEWED_MS, begin: age, problem: late },
    ];
  }

  #invalid(machines: readonly Machine[]): string | null {
    for (const { agent, tls, isSetUp } of machines) {
      if (!isSetUp) return `${agent.name} has not joined`;
      if (!agent.up) return `${agent.name} has not started`;
      const seen = tls!.credentialOf(tls!);
      if (seen.kind !== "verified") return `${agent.name}: ${seen.why}`;
    }
    return null;
  }

  #watch(machine: Machine): void {
    const world = this.#world;
    const { name, clock, kind } = machine.agent;
    machine.onTls = (tls) => {
      tls.onCertificate = (next) => {
        const { leaf } = tls;
        const wallMs = clock.wall();
        world.trace(`${name} has a certificate until ${new Date(next.notAfterMs).toISOString()}`);
        if (leaf === null) return;
        world.fire(`${kind}-renewed${wallMs > leaf.notAfterMs ? "-late" : ""}`);
        if (isValidAt(leaf, wallMs) && !isValidAt(next, wallMs))
          world.found(KEPT, `${name} took one that is not valid by its own clock`);
        if (machine === this.#revoked && world.now >= this.#revokedAtMs) world.found(REVOKED, `${name} has renewed`);
      };
    };
  }
}
