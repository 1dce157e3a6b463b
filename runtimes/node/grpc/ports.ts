// Opens `ports.grpc` and `ports.grpc_tls`. A port that cannot open is logged, and never stops the agent or a reload.
// HTTP/2 and xDS are loaded only when a client connects.
import { createServer, type Socket } from "node:net";
import type { Agent } from "../../../src/agent/agent.ts";
import type { AgentConfig, ListenAddress } from "../../../src/config/config-types.ts";
import { type GrpcPort, grpcSetting, grpcVerdict, isDefaultGrpcPort } from "../../../src/config/grpc-ports.ts";
import type { GrpcCall, GrpcHandler } from "../../../src/features/mesh/xds/grpc-call.ts";
import { RefusalLog } from "../../../src/rpc/seal/refusal-log.ts";
import { joinHostPort } from "../../../src/util/ip-address.ts";
import { ConnectionLimit } from "../sockets/connection-limits.ts";
import type { DescriptorBudget } from "../sockets/descriptor-limit.ts";
import { HTTP_LIMIT, limitReport } from "../sockets/limit-report.ts";
import { type Listener, listen, type TlsAcceptor, withoutHandshake } from "../sockets/open-port.ts";
import type { NodeTls } from "../tls/agent-tls.ts";
import type { GrpcCalls } from "./calls.ts";

const PORTS: readonly GrpcPort[] = ["grpc", "grpcTls"];

/** The gRPC listeners of one agent. */
export class GrpcPorts {
  readonly #agent: Agent;
  readonly #config: AgentConfig;
  #reloaded: AgentConfig;
  readonly #agentTls: NodeTls | undefined;
  /**
   * The certificates of `tls.grpc`. They are kept apart from the agent's, so that a fault in them harms only this port.
   */
  #tls: NodeTls | null = null;
  readonly #listeners = new Map<ListenAddress, Listener>();
  readonly #limit: ConnectionLimit;
  readonly #report = limitReport("grpc", () => this.#agent);
  readonly #refusals: RefusalLog;
  #calls: Promise<GrpcCalls> | null = null;
  #updating: Promise<void> = Promise.resolve();
  /** What the last update logged. */
  #said = new Set<string>();
  #isClosed = false;

  constructor(agent: Agent, config: AgentConfig, room: DescriptorBudget, tls: NodeTls | undefined) {
    this.#agent = agent;
    this.#config = this.#reloaded = config;
    this.#limit = new ConnectionLimit(
      { room, report: this.#report },
      { from: "client", perClientMax: () => this.#reloaded.limits.httpMaxConnsPerClient, setting: HTTP_LIMIT },
    );
    this.#agentTls = tls;
    this.#refusals = new RefusalLog(
      () => performance.now(),
      (_message, fields) => agent.logs.log("warn", "agent.grpc", "refused a connection", fields),
    );
  }

  /** The addresses on which a port really listens. */
  addresses(port: GrpcPort): ListenAddress[] {
    return this.#config.addresses[port].filter((at) => this.#listeners.has(at));
  }

  /** Opens what can be opened, at the start and after a reload. It never rejects. */
  update(reloaded: AgentConfig): Promise<void> {
    this.#reloaded = reloaded;
    return (this.#updating = this.#updating.then(async () => {
      const before = this.#said;
      this.#said = new Set();
      const say = (level: "info" | "warn", message: string): void => {
        if (!before.has(message) && !this.#said.has(message)) this.#agent.logs.log(level, "agent.grpc", message);
        this.#said.add(message);
      };
      for (const port of PORTS)
        for (const at of this.#config.addresses[port]) if (!this.#isClosed) await this.#update(port, at, say);
    }));
  }

  /** Ends all streams with UNAVAILABLE, and closes the ports. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#updating;
    await this.#calls?.then(
      (calls) => calls.stop(),
      () => {},
    );
    await Promise.all([...this.#listeners.values()].map((listener) => listener.close()));
    this.#listeners.clear();
  }

  async #update(port: GrpcPort, at: ListenAddress, say: (level: "info" | "warn", text: string) => void): Promise<void> {
    const { opens, warning } = grpcVerdict(this.#config, port, at, this.#reloaded);
    const setting = grpcSetting(port);
    const listener = this.#listeners.get(at);
    const where = at.type === "tcp" ? joinHostPort(at.host, at.port) : `unix://${at.path}`;
    try {
      if (!opens) {
        if (this.#listeners.delete(at)) say("warn", `${setting} is now closed, because of the new TLS settings`);
        await listener?.close();
      } else {
        const tls = port === "grpcTls" ? await this.#loadTls() : null;
        if (listener === undefined) {
          this.#listeners.set(at, await this.#listen(at, tls?.grpcAcceptor() ?? withoutHandshake));
          say("info", `Serving xDS over gRPC on ${where}${tls === null ? "" : " with TLS"}`);
        }
      }
      if (warning !== null) say("warn", warning);
    } catch (error) {
      const why = (error as Error).message;
      if (listener !== undefined) say("warn", `${setting} keeps its earlier TLS settings: ${why}`);
      else
        say(
          isDefaultGrpcPort(this.#config, port) ? "info" : "warn",
          `${setting} stays closed, so Envoy and gRPC clients cannot use it: ${why}`,
        );
    }
  }

  /** Reads the files of `tls.grpc`, as the only block of a holder of its own. */
  async #loadTls(): Promise<NodeTls> {
    const { tls } = this.#reloaded;
    const config = { ...this.#config, tls: { ...tls, internalRpc: tls.grpc, https: tls.grpc } };
    if (this.#tls !== null) this.#tls.prepareReload(config)();
    else this.#tls = new (await import("../tls/agent-tls.ts")).NodeTls(config, this.#agent.platform.report);
    return this.#tls;
  }

  #listen(at: ListenAddress, handshake: TlsAcceptor): Promise<Listener> {
    return listen(createServer(), {
      ...(at.type === "tcp"
        ? { address: at.host, port: at.port }
        : { address: "", port: 0, unix: { ...this.#config.unixSockets, path: at.path } }),
      bothFamilies: true,
      tls: (raw) => void (this.#isClosed ? raw.destroy() : this.#serve(raw, handshake)),
      admit: this.#limit.admit,
    });
  }

  async #serve(raw: Socket, handshake: TlsAcceptor): Promise<void> {
    try {
      const calls = await (this.#calls ??= this.#loadCalls());
      if (raw.destroyed || this.#isClosed) return void raw.destroy();
      if (this.#agentTls !== undefined) this.#tls?.follow(this.#agentTls, this.#tls.state.https.settings.useAutoCert);
      handshake(raw, (socket) => calls.serve(socket));
    } catch (error) {
      this.#refusals.note(raw.remoteAddress ?? "", String(error));
      raw.destroy();
    }
  }

  async #loadCalls(): Promise<GrpcCalls> {
    const agent = this.#agent;
    const { GrpcCalls } = await import("./calls.ts");
    let loaded: Promise<(call: GrpcCall) => GrpcHandler> | undefined;
    const load = async (): Promise<(call: GrpcCall) => GrpcHandler> => {
      const { openStream } = await import("../../../src/features/mesh/xds/server.ts");
      return (call) => openStream(agent, call);
    };
    return new GrpcCalls({
      load: () => (loaded ??= load()),
      callsPerClientMax: () => this.#reloaded.limits.httpMaxConnsPerClient,
      refused: this.#report.refused,
      pingIntervalMs: this.#config.performance.grpcKeepaliveIntervalMs,
      pingTimeoutMs: this.#config.performance.grpcKeepaliveTimeoutMs,
      failed: (error) => agent.logs.log("error", "agent.grpc", "an xDS stream failed", { error }),
    });
  }
}
