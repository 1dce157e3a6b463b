// Clients register services with local agents, renew them, put them into maintenance, deregister them and look them up.
// Sometimes one is deleted from the catalog behind its agent's back. An agent must remember what it acknowledged,
// across restarts. The catalog may lag, because messages are delayed and reordered. check/services.ts checks its final
// state.
import type { SeamNode, SimNode } from "../types.ts";
import { Clients, type Outcome } from "./clients.ts";

const CLIENTS = 5;
const NAMES = ["shop", "mail", "maps"];
/** The TTL of the checks. Some renewals miss it. */
const TTL = "8s";
/** Each instance is replaced after this many turns. */
const TURNS_MAX = 40;
/** The port value that means "not registered". */
const GONE = 0;

/** One instance and what is known of it. */
interface Instance {
  readonly node: SimNode;
  readonly id: string;
  readonly name: string;
  /** The port after the last acknowledged operation. Each registration uses a unique port. */
  port: number;
  turns: number;
}

export class Services extends Clients {
  readonly name = "service";
  readonly #instances: (Instance | undefined)[] = [];
  #made = 0;
  #ports = 0;

  constructor(pauseMs: number) {
    super(CLIENTS, pauseMs);
  }

  protected override async turn(client: number): Promise<void> {
    const instance = this.#instanceOf(client);
    instance.turns += 1;
    const { node, id, port } = instance;
    const choice = this.random.below(20);
    if (choice < 7 || (port === GONE && choice < 10)) await this.#register(instance, client);
    else if (choice < 10) this.#done(instance, client, GONE, await this.#tell(instance, `deregister/${id}`));
    else if (choice < 12)
      // It may have no check, or not be registered.
      await this.ask(node, "PUT", `/v1/agent/check/${this.pick(["pass", "pass", "warn"])}/service:${id}`);
    else if (choice < 13) await this.#tell(instance, `maintenance/${id}?enable=${this.pick(["true", "false"])}`);
    else if (choice < 14) {
      const body = JSON.stringify({ Node: node.name, ServiceID: id });
      await this.ask(this.anyNode(), "PUT", "/v1/catalog/deregister", body);
    } else await this.#read(instance);
  }

  #instanceOf(client: number): Instance {
    const old = this.#instances[client];
    if (old !== undefined && old.turns < TURNS_MAX && this.sim.nodes.includes(old.node)) return old;
    this.#made += 1;
    const instance = {
      node: this.pick(this.sim.nodes),
      id: `i-${this.#made}`,
      name: this.pick(NAMES),
      port: GONE,
      turns: 0,
    };
    this.#instances[client] = instance;
    return instance;
  }

  async #register(instance: Instance, client: number): Promise<void> {
    const port = (this.#ports += 1);
    const definition = {
      ID: instance.id,
      Name: instance.name,
      Port: port,
      ...(this.random.below(2) === 0 ? { Check: { TTL, Status: "passing" } } : {}),
    };
    this.#done(instance, client, port, await this.#tell(instance, "register", JSON.stringify(definition)));
  }

  #tell({ node }: Instance, what: string, body?: string): Promise<Outcome> {
    return this.ask(node, "PUT", `/v1/agent/service/${what}`, body);
  }

  #done(instance: Instance, client: number, port: number, outcome: Outcome): void {
    if (outcome === "undone") return;
    if (outcome !== "unknown") instance.port = port;
    // The request could still be applied at any time, so stop tracking this instance.
    else if (this.#instances[client] === instance) this.#instances[client] = undefined;
  }

  async #read({ node, id, port }: Instance): Promise<void> {
    const outcome = await this.ask(node, "GET", `/v1/agent/service/${id}`);
    if (typeof outcome === "string") return;
    const found = outcome.status === 404 ? GONE : (JSON.parse(outcome.body) as { Port: number }).Port;
    // An agent whose disk was lost knows nothing any more.
    const { disk } = node as Partial<SeamNode>;
    if (found !== port && disk?.isLost !== true)
      this.sim.fail("an agent knows its services", `${node.name} has ${id} as ${found}, and acknowledged ${port} last`);
  }

  override finish(): void {}
}
