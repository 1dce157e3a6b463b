// Sends requests to a datacenter through an agent in another one. The server that answers is unknown.
import type { SimAgent } from "./sim-agent.ts";
import type { SimNode } from "./types.ts";

export class RemoteEntryPoint implements SimNode {
  readonly name: string;
  readonly server = null;
  readonly isFar = true;
  readonly #agent: SimAgent;
  readonly #datacenter: string;

  constructor(agent: SimAgent, datacenter: string) {
    this.#agent = agent;
    this.#datacenter = datacenter;
    this.name = `${agent.name} for ${datacenter}`;
  }

  get up(): boolean {
    return this.#agent.up;
  }

  request(method: string, target: string, body?: string): ReturnType<SimNode["request"]> {
    return this.#agent.request(method, `${target}${target.includes("?") ? "&" : "?"}dc=${this.#datacenter}`, body);
  }
}
