// A machine that the real `init` sets up. Its agent starts from the files that `init` wrote.
import type { Installer } from "../../../src/cli/io.ts";
import { decode } from "../../../src/codec/value.ts";
import { type AgentConfig, buildConfig } from "../../../src/config/agent-config.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import type { JoinReply } from "../../../src/features/init/joining/join-and-renew-calls.ts";
import { FILES, secretSettings } from "../../../src/features/init/init-files.ts";
import { AGENT_FILE, initialize } from "../../../src/features/init/machine/initialize.ts";
import { parseInvitation } from "../../../src/features/init/joining/invitation-text.ts";
import type { Blobs, Platform } from "../../../src/platform.ts";
import { decodeReply } from "../../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { MANAGEMENT_TOKEN } from "../acl-settings.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { World } from "../world.ts";
import { blocksOf, modelCipher } from "./cryptography.ts";
import { HANDSHAKE_PATH, SimTls } from "./tls.ts";

const CONFIG_DIR = "/etc";
const DATA_DIR = "/data";
const HANDSHAKE_MS = 10_000;

/** With `--restores`, the token from `init`. The owner makes the usual one with it, and can then delete it. */
export const FIRST_TOKEN = "eeeeeeee-2222-3333-4444-555555555555";

/** How one `init` ended. */
export type Ending = "done" | "killed" | OperationalError;

export class Machine {
  readonly agent: SimAgent;
  /** That of the last process. */
  tls: SimTls | null = null;
  isSetUp = false;
  /** A fault keeps its wall clock wrong. */
  wrongClocks = 0;
  /** Called when a process gets its TLS. */
  onTls: ((tls: SimTls) => void) | null = null;
  readonly #world: World;
  /** The configuration directory. */
  readonly #files = new Map<string, string>();
  /** The gossip addresses that `init` wrote. */
  #join: readonly string[] = [];

  constructor(world: World, agent: SimAgent) {
    this.#world = world;
    this.agent = agent;
  }

  /**
   * Runs `init` once.
   * @param invitation null bootstraps the datacenter
   * @param welcomed gets each welcome that arrives, even if the process is killed afterwards
   */
  init(
    invitation: string | null,
    killedAfterMs: number | null,
    welcomed: (welcome: JoinReply) => void,
  ): Promise<Ending> {
    const { agent } = this;
    const world = this.#world;
    const life = ++agent.life;
    const { blobs } = agent.disk.open((then) => agent.run(life, then));
    const random = world.random(`init ${agent.name}`);
    const clock = {
      now: () => agent.clock.now(),
      wall: () => agent.clock.wall(),
      sleep: (ms: number) => new Promise<void>((resolve) => world.after(ms, () => agent.run(life, resolve))),
      random: (length: number) => Uint8Array.from({ length }, () => random.below(256)),
    };
    const settings = { node_name: agent.name, bind_addr: agent.host, data_dir: DATA_DIR };
    const config = this.#built([{ name: "flags", format: "json", text: JSON.stringify(settings) }]);
    const request = { config, ports: {}, configDir: CONFIG_DIR };
    const run = async (): Promise<Ending> => {
      const parsed = invitation === null ? null : parseInvitation(invitation);
      const { join } = await initialize({ ...request, invitation: parsed }, this.#installer(blobs, welcomed), clock);
      // The simulated clients know these.
      const known = world.scenario.restores === true ? FIRST_TOKEN : MANAGEMENT_TOKEN;
      if (parsed === null) await blobs.write(FILES.managementToken, utf8(known));
      this.#join = join;
      this.isSetUp = true;
      return "done";
    };
    return new Promise((resolve) => {
      const kill = (): void => {
        agent.life += 1;
        world.fire("init-killed");
        resolve("killed");
      };
      const spare = killedAfterMs === null ? null : world.after(killedAfterMs, kill);
      void run()
        .catch((error: unknown) => {
          if (error instanceof OperationalError) return error;
          world.found("no error is thrown", `init at ${agent.name}: ${String(error)}`);
          return "killed" as const;
        })
        .then((ending) => {
          spare?.();
          resolve(ending);
        });
    });
  }

  /** True if all servers that `init` wrote down are gone. The operator must then set `retry_join`. */
  get isStranded(): boolean {
    return !this.#world.servers.some(({ serfAddress, retired }) => !retired && this.#join.includes(serfAddress));
  }

  /**
   * Reads the files as a runtime does. Only the id and the timings come from `simulated`.
   * @throws OperationalError if a file is missing.
   */
  async open(
    simulated: AgentConfig,
    blobs: Blobs,
  ): Promise<{ config: AgentConfig } & Pick<Platform, "tls" | "cipher">> {
    const file = { name: AGENT_FILE, format: "hcl", text: this.#files.get(`${CONFIG_DIR}/${AGENT_FILE}`)! } as const;
    const own = this.#built([...(await secretSettings(blobs)), file]);
    const { nodeId, timings, raft, autopilot, gossipLan } = simulated;
    const retryJoin = { ...simulated.retryJoin, ...(!this.isStranded && { addresses: own.retryJoin.addresses }) };
    const config = { ...own, nodeId, timings, raft, autopilot, gossipLan, retryJoin };
    return { config, tls: this.#newTls(config), cipher: modelCipher };
  }

  #newTls(config: AgentConfig): SimTls {
    this.tls = new SimTls(config, this.#files.get(`${CONFIG_DIR}/tls/agent-ca.pem`)!, this.agent.clock);
    this.onTls?.(this.tls);
    return this.tls;
  }

  #built(sources: readonly ConfigSource[]): AgentConfig {
    const result = buildConfig({ sources, flags: null, hostname: this.agent.name, interfaces: null });
    if ("errors" in result) throw new Error(result.errors.join("\n"));
    return result.config;
  }

  #installer(blobs: Blobs, welcomed: (welcome: JoinReply) => void): Installer {
    const { agent } = this;
    const { network, setup } = this.#world;
    const files = this.#files;
    const blobOf = (path: string): string | null =>
      path.startsWith(`${DATA_DIR}/`) ? path.slice(DATA_DIR.length + 1) : null;
    return {
      hostname: agent.name,
      interfaces: null,
      serversOf: async () => ({ found: [], failures: [] }),
      absolute: (path) => path,
      makeDir: async () => {},
      // No simulated machine is rebuilt, so an interrupted `init` has left no Raft data.
      seed: async () => {},
      async list(path) {
        if (path === DATA_DIR) return blobs.list("");
        return [...files.keys()]
          .filter((name) => name.startsWith(`${path}/`))
          .map((name) => name.slice(path.length + 1));
      },
      read: async (path) => files.get(path) ?? text((await blobs.read(blobOf(path)!))!),
      async write(path, content) {
        const name = blobOf(path);
        if (name === null) files.set(path, content);
        else await blobs.write(name, utf8(content));
      },
      remove: (path) => blobs.delete(blobOf(path)!),
      async chainAt(address) {
        await network.call(agent, address, HANDSHAKE_PATH, new Uint8Array(0), HANDSHAKE_MS);
        const chain = setup?.machines.find((other) => other.agent.address === address)?.tls?.chain;
        if (!chain) throw new OperationalError("unreachable", `${address}: connection reset`);
        return blocksOf(chain);
      },
      peersOf: (config) => {
        this.#newTls(config);
        return {
          async call(address, path, body, timeoutMs) {
            const reply = await network.call(agent, address, path, body, timeoutMs);
            welcomed(decode(decodeReply(reply)) as JoinReply);
            return reply;
          },
        };
      },
    };
  }
}
