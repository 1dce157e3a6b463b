// How an invited Worker calls the servers on machines: over the sockets that they have opened. Each socket is one
// server to the router, which then chooses among them as it does on machines.
import type { Agent } from "../../../src/agent/agent.ts";
import type { WorkerInvitation } from "../../../src/features/invited-worker/invitation.ts";
import {
  decodeTunnelMessage,
  encodeTunnelMessage,
  PartReader,
  proofOf,
  sendParts,
} from "../../../src/features/invited-worker/tunnel-messages.ts";
import type { Feature } from "../../../src/http/feature.ts";
import type { Timer } from "../../../src/host/timers.ts";
import type { CallTracker, Peers } from "../../../src/platform.ts";
import type { KnownDatacenter } from "../../../src/rpc/route/datacenter-router.ts";
import type { KnownServer } from "../../../src/rpc/servers/datacenter-servers.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { ObjectSocket, SqlStorage } from "../object-state.ts";
import type { OutgoingCalls } from "../outgoing-calls.ts";
import { attachmentOf, hangUp, type ObjectSockets } from "./sockets.ts";
import { tunnelAdmission } from "./tunnel-admission.ts";
import { type TunnelEnd, type TunnelEvents, tunnelsOf, tunnelSockets } from "./tunnel-sockets.ts";

const OPEN = 1;
const NORMAL = 1000;
/** A server that has missed three pings has probably lost its power or its network. */
const SILENT_MS = 35_000;
const SCHEME = "tunnel:";
const ADVICE =
  'Its servers connect to this Worker. Run doctor on one of them. After a lock-out, or if "proconsul invite list" in the primary lacks this Worker, invite it again';

/** What the object provides. */
export interface TunnelsOptions {
  readonly sockets: ObjectSockets;
  readonly calls: OutgoingCalls;
  readonly sql: SqlStorage;
  readonly invitation: WorkerInvitation;
}

interface PendingCall {
  readonly socket: ObjectSocket;
  readonly reader: PartReader;
  readonly link: CallTracker["link"] | undefined;
  replyBytes: number;
  resolve(reply: Uint8Array): void;
  reject(error: OperationalError): void;
}

const endOf = attachmentOf<TunnelEnd>;

/** The feature that only an invited Worker has. */
export const tunnelling = (options: TunnelsOptions): Feature => ({
  attach(agent) {
    const tunnels = new Tunnels(agent, options);
    tunnelsOf.set(agent, tunnels);
    agent.serverRole.wan.more = () => tunnels.datacenters;
    agent.network.transportTo = (address) => (address.startsWith(SCHEME) ? tunnels : null);
    return null;
  },
});

class Tunnels implements Peers, TunnelEvents {
  readonly admit: TunnelEvents["admit"];
  readonly #agent: Agent;
  readonly #options: TunnelsOptions;
  readonly #pending = new Map<string, PendingCall>();
  /** When each socket last brought a message, in epoch milliseconds. */
  readonly #heardMs = new WeakMap<ObjectSocket, number>();

  constructor(agent: Agent, options: TunnelsOptions) {
    this.#agent = agent;
    this.#options = options;
    this.admit = tunnelAdmission(agent, options.invitation, options.sql, (datacenter) => {
      for (const socket of this.#open)
        if (endOf(socket).datacenter === datacenter) this.close(socket, "its cluster was replaced");
    });
  }

  /** The datacenters from which a server has a socket open, and always the primary. */
  get datacenters(): KnownDatacenter[] {
    const known = new Map<string, KnownServer[]>([[this.#agent.server.federation.primary.Datacenter, []]]);
    for (const socket of this.#open) {
      const { datacenter, id, node } = endOf(socket);
      const server = {
        peer: { id, address: SCHEME + id, datacenter },
        name: `${node}.${datacenter}`,
        isAlive: !this.#isSilent(socket),
        distanceMs: null,
      };
      known.getOrInsert(datacenter, []).push(server);
    }
    known.delete(this.#agent.datacenter);
    return Array.from(known, ([name, servers]) => ({ name, servers, advice: ADVICE }));
  }

  readonly call: Peers["call"] = async (address, path, body, timeoutMs, _sending, _datacenter, tracker) => {
    const socket = this.#open.find((each) => SCHEME + endOf(each).id === address);
    if (socket === undefined) throw new OperationalError("unreachable", `${address}: it is not connected`);
    // A counter would start again after a sleep, and a late reply could then answer the wrong call.
    const id = crypto.randomUUID();
    const { timers } = this.#agent;
    let timer: Timer | null = null;
    const reply = new Promise<Uint8Array>((resolve, reject) => {
      const call = { socket, reader: new PartReader(), link: tracker?.link, replyBytes: 0, resolve, reject };
      const timeOut = (): void => reject(new OperationalError("timeout", `${address}: no answer in time`));
      const quietMs = (): number => this.#quietMs(socket);
      this.#pending.set(id, call);
      if (tracker === undefined) timer = timers.after(timeoutMs, timeOut);
      tracker?.carriedBy({
        isConfirmed: false,
        get quietMs() {
          return quietMs();
        },
        get replyBytes() {
          return call.replyBytes;
        },
        timeOut,
      });
      sendParts(socket, id, path, body);
    });
    try {
      return await this.#options.calls.underWay(() => reply);
    } finally {
      timers.cancel(timer);
      this.#pending.delete(id);
    }
  };

  opened(socket: ObjectSocket): void {
    const { id, datacenter } = endOf(socket);
    socket.send(encodeTunnelMessage({ type: "welcome", proof: proofOf("worker", this.#options.invitation.token) }));
    for (const other of this.#open)
      if (other !== socket && (endOf(other).id === id || this.#isSilent(other)))
        this.close(other, "the connection was replaced");
    this.#agent.serverRole.wan.changed();
    this.#agent.server.federation.poll(datacenter);
  }

  message(socket: ObjectSocket, data: string | ArrayBuffer): void {
    this.#heardMs.set(socket, Date.now());
    const message = typeof data === "string" ? decodeTunnelMessage(data) : null;
    if (message?.type === "changed") return this.#agent.server.federation.poll(endOf(socket).datacenter);
    if (message?.type !== "part") return this.close(socket, "a message was not understood");
    const call = this.#pending.get(message.id);
    if (call === undefined) return;
    call.replyBytes += message.data.length;
    call.link?.heard();
    const reply = call.reader.read(message);
    if (reply === "too large")
      call.reject(
        new OperationalError(
          "payload-too-large",
          "The answer is too large to be forwarded: ask that datacenter directly",
        ),
      );
    else if (reply !== null) call.resolve(reply);
  }

  close(socket: ObjectSocket, why: string): void {
    hangUp(socket, NORMAL, why);
    for (const call of this.#pending.values())
      if (call.socket === socket) call.reject(new OperationalError("outcome-unknown", why));
    this.#agent.serverRole.wan.changed();
    // If that was its last server, this makes the links fail, and so leads to an alert.
    this.#agent.server.federation.poll(endOf(socket).datacenter);
  }

  get #open(): ObjectSocket[] {
    return this.#options.sockets.of(tunnelSockets.name).filter(({ readyState }) => readyState === OPEN);
  }

  #isSilent(socket: ObjectSocket): boolean {
    return this.#quietMs(socket) > SILENT_MS;
  }

  #quietMs(socket: ObjectSocket): number {
    const pingedMs = this.#options.sockets.pingedAt(socket) ?? 0;
    return Date.now() - Math.max(endOf(socket).sinceMs, pingedMs, this.#heardMs.get(socket) ?? 0);
  }
}
