// Wires up the parts that manage an agent's automatic certificates. See docs/operating/certificates.md.
import type { PeerClient, PeerDoor } from "../../rpc/peer-door.ts";
import { OperationalError } from "../../types/error.ts";
import { assert } from "../../util/assert.ts";
import type { Agent } from "../agent.ts";
import { ClientCertificate } from "./client-certificate.ts";
import { introductionIn } from "./enrolment-call.ts";
import { EnrolmentServer } from "./enrolment-server.ts";
import { CaSecrets } from "./secrets.ts";
import { ServerCa } from "./server-ca.ts";
import { ServiceCertificates } from "./service-certificates.ts";

/** The automatic certificates of one agent. */
export class AgentCertificates {
  readonly services: ServiceCertificates;
  readonly #server: { authority: ServerCa; enrolment: EnrolmentServer } | null = null;
  readonly #own: ClientCertificate | null = null;

  /** @throws OperationalError if the settings are invalid, or the runtime cannot honour them. */
  constructor(agent: Agent, { client, door }: { client: PeerClient; door: PeerDoor }, introToken?: () => string) {
    const {
      config,
      platform: { tls },
    } = agent;
    if (config.enrolment.mode === "auto_config" && introToken === undefined)
      throw new OperationalError("unsupported", "auto_config.enabled: only `proconsul agent` can fetch its settings");
    this.services = new ServiceCertificates(agent);
    if (config.server)
      this.#server = {
        authority: new ServerCa(agent, new CaSecrets(agent, client, door)),
        enrolment: new EnrolmentServer(agent, door),
      };
    else if (config.enrolment.mode !== null && tls !== undefined)
      this.#own = new ClientCertificate({ agent, tls, client, introToken: () => introToken?.() ?? "" });
  }

  /** @throws AssertionError on a client agent. */
  get authority(): ServerCa {
    assert(this.#server !== null, "a client agent has no certificate authority");
    return this.#server.authority;
  }

  /** @throws AssertionError on a client agent. */
  get enrolment(): EnrolmentServer {
    assert(this.#server !== null, "a client agent takes no enrolments");
    return this.#server.enrolment;
  }

  /** Answers an introduction, which is never sealed. Returns null for any other call. */
  answer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> | null {
    const body = introductionIn(path, bytes);
    return body === null || this.#server === null ? null : this.#server.enrolment.answer(body, from);
  }

  /** Gets the agent's own certificate. Call this before the pool starts, because gossip may need the certificate. */
  async load(): Promise<void> {
    await this.#own?.load();
  }

  start(): void {
    this.#server?.authority.start();
    this.#own?.start();
  }

  stop(): void {
    this.#server?.authority.stop();
    this.#own?.stop();
  }
}
