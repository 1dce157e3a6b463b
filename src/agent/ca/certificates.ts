// Connects an agent's automatic certificates. See docs/operating/certificates.md.
import type { PeerClient, PeerDoor } from "../../rpc/peer-door.ts";
import { assert } from "../../util/assert.ts";
import type { Agent } from "../agent.ts";
import { CaSecrets } from "./secrets.ts";
import { ServerCa } from "./server-ca.ts";
import { ServiceCertificates } from "./service-certificates.ts";

/** The automatic certificates of one agent. */
export class AgentCertificates {
  readonly services: ServiceCertificates;
  readonly #authority: ServerCa | null;

  constructor(agent: Agent, { client, door }: { client: PeerClient; door: PeerDoor }) {
    this.services = new ServiceCertificates(agent);
    this.#authority = agent.config.server ? new ServerCa(agent, new CaSecrets(agent, client, door)) : null;
  }

  /** @throws AssertionError on a client agent. */
  get authority(): ServerCa {
    assert(this.#authority !== null, "a client agent has no certificate authority");
    return this.#authority;
  }

  start(): void {
    this.#authority?.start();
  }

  stop(): void {
    this.#authority?.stop();
  }
}
