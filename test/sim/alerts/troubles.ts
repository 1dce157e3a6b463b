// Clients make external nodes and services fail, flap, recover and disappear. Each trouble has a name of its own, and
// shares its node with a service that always passes.
import type { StateStore } from "../../../src/state/store.ts";
import type { HealthCheck } from "../../../src/types/records.ts";
import { between } from "../streams.ts";
import { Clients } from "../workload/clients.ts";

const CLIENTS = 4;
const PAUSE_MS = 1000;

/** What a check of this workload is about, as "KIND/NAME". Null for other checks. */
export const subjectOf = ({ CheckID, ServiceID, Node }: HealthCheck): string | null =>
  CheckID !== "trouble" ? null : ServiceID === "" ? `node/${Node}` : `service/${ServiceID}`;

/** The checks of this workload that do not pass. */
export const failingIn = (state: StateStore): HealthCheck[] =>
  [...state.checksSnapshot("any")].filter((check) => subjectOf(check) !== null && check.Status !== "passing");

export class Troubles extends Clients {
  readonly name = "trouble";
  #made = 0;

  constructor() {
    super(CLIENTS, PAUSE_MS);
  }

  protected override async turn(): Promise<void> {
    const number = ++this.#made;
    const Node = `box-${number}`;
    const ServiceID = this.random.below(3) === 0 ? "" : `ailing-${number}`;
    // A node's failure affects all of its instances, so this one has another instance elsewhere.
    for (const node of ["box-0", Node]) await this.#register({ Node: node, Service: { Service: "steady" } });
    if (ServiceID !== "" && this.random.below(4) === 0) return this.#crashLoop({ Node, ServiceID });
    if (ServiceID !== "" && this.random.below(2) === 0)
      await this.#register({ Node: "box-0", Service: { Service: ServiceID } });
    for (let flaps = 1 + this.random.below(3); flaps > 0 && !this.isStopped; flaps--) {
      await this.set({ Node, ServiceID }, this.pick(["critical", "critical", "warning"]));
      await this.sim.sleep(between(this.random, 0, this.pick([1000, 10_000, 40_000])));
      // What fails at the end stays so, and must reach every receiver.
      if (this.isStopped) return;
      if (this.random.below(4) === 0) {
        await this.ask(this.anyNode(), "PUT", "/v1/catalog/deregister", JSON.stringify({ Node, ServiceID }));
        return;
      }
      if (flaps === 1 || this.random.below(3) > 0) await this.set({ Node, ServiceID }, "passing");
      await this.pause();
    }
  }

  /** Its breaks are long enough for the leader to see, and its failures are often shorter than `after`. */
  async #crashLoop(check: Pick<HealthCheck, "Node" | "ServiceID">): Promise<void> {
    for (let rounds = 16; rounds > 0 && !this.isStopped; rounds--) {
      await this.set(check, "critical");
      await this.sim.sleep(4400);
      if (this.isStopped) return;
      await this.set(check, "passing");
      await this.sim.sleep(600);
    }
  }

  /** Sets the status of a node's check, or of a service's. */
  set({ Node, ServiceID }: Pick<HealthCheck, "Node" | "ServiceID">, Status: string): Promise<unknown> {
    const Check = { CheckID: "trouble", Name: "trouble", ServiceID, Status };
    return this.#register({ Node, Check, ...(ServiceID === "" ? {} : { Service: { Service: ServiceID } }) });
  }

  retire(service: string): Promise<unknown> {
    return this.ask(this.anyNode(), "PUT", `/v1/alerts/retire/${service}`);
  }

  #register(body: object): Promise<unknown> {
    return this.ask(this.anyNode(), "PUT", "/v1/catalog/register", JSON.stringify({ Address: "192.0.2.1", ...body }));
  }

  override finish(): void {}
}
