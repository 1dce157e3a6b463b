// One server's link to one invited Worker. The server opens every connection, so it needs no open port and no
// certificate that Cloudflare trusts. Its calls are HTTPS requests, and the Worker's calls come over a WebSocket.
import type { Agent } from "../../agent/agent.ts";
import { isOlderPeer, olderMessage } from "../../agent/pool/older-agents.ts";
import { PingedSocket } from "../../agent/pool/pinged-socket.ts";
import type { Timer } from "../../host/timers.ts";
import type { Peers } from "../../platform.ts";
import { encodeError } from "../../rpc/wire/envelope.ts";
import { GatewayPeers, wordsOf } from "../../rpc/wire/gateway-outgoing.ts";
import { PeerClient } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import { TUNNEL_PATH } from "./invitation.ts";
import {
  decodeTunnelMessage,
  encodeTunnelMessage,
  keyHeaders,
  PartReader,
  proofOf,
  type TunnelMessage,
  type TunnelPart,
} from "./tunnel-messages.ts";
import { TunnelReplies } from "./tunnel-replies.ts";

const TIMEOUT_MS = 10_000;
const RETRY_MIN_MS = 200;
const RETRY_SOON_MS = 4000;
/** Cloudflare bills each attempt. So after this many, they become rare. */
const QUICK_RETRIES = 150;
const RETRY_LATE_MS = 60_000;
const CALLS_MAX = 4096;
const REASON_CHARS_MAX = 200;
const NO_CONTENT = 204;
const FORBIDDEN = 403;
const NOT_INVITED = "it lacks this invitation: it needs the secrets PROCONSUL_TOKEN and PROCONSUL_INVITATION";

/** An invited Worker. */
export interface InvitedWorker {
  readonly datacenter: string;
  readonly address: string;
  /** The secret of its replication token. */
  readonly token: string;
}

function gatewayTo({ platform, timers }: Agent, { token }: InvitedWorker): GatewayPeers {
  const key = proofOf("server", token);
  return new GatewayPeers({
    others: platform.peers,
    fetch: (request) => platform.fetch(request),
    timers,
    token: () => key,
  });
}

/** True if the Worker runs a version before 0.8.0. @throws as `isOlderPeer`. */
export function isOlderWorker(agent: Agent, worker: InvitedWorker): Promise<boolean> {
  const { config, datacenter, network, timers } = agent;
  const identity = { id: config.nodeId, datacenter, address: "" };
  const client = new PeerClient(identity, gatewayTo(agent, worker), network.client.requestIds, timers);
  return isOlderPeer(client, { address: worker.address, datacenter: worker.datacenter });
}

/** Connects at once, and again whenever the socket closes, until `stop`. */
export class Tunnel implements Peers {
  readonly worker: InvitedWorker;
  /** Why the Worker cannot be used. Null once it has proved that it has the invitation. */
  fault: string | null = "it is not connected yet";
  readonly #agent: Agent;
  readonly #changed: () => void;
  readonly #rebuiltMs: number;
  readonly #gateway: GatewayPeers;
  #socket: PingedSocket<TunnelMessage> | null = null;
  #timer: Timer | null = null;
  #retries = 0;
  #calls = 0;
  #isStopped = false;

  /** @param changed called when `fault` has changed */
  constructor(agent: Agent, worker: InvitedWorker, rebuiltMs: number, changed: () => void) {
    this.worker = worker;
    this.#agent = agent;
    this.#changed = changed;
    this.#rebuiltMs = rebuiltMs;
    this.#gateway = gatewayTo(agent, worker);
    void this.#connect();
  }

  /** The Worker answers, but has another invitation or none. */
  get isUninvited(): boolean {
    return this.fault === NOT_INVITED;
  }

  /** Calls carry tokens, so none goes to an address that has not proved itself. */
  call(...[address, ...rest]: Parameters<Peers["call"]>): Promise<Uint8Array> {
    if (this.fault === null) return this.#gateway.call(address, ...rest);
    return Promise.reject(new OperationalError("unreachable", `${address}: ${this.fault}`));
  }

  /** Makes the Worker replicate now. It does so anyway when a socket opens. */
  announceChange(): void {
    this.#socket?.send(encodeTunnelMessage({ type: "changed" }));
  }

  stop(): void {
    this.#isStopped = true;
    this.#agent.timers.cancel(this.#timer);
    this.#socket?.close();
  }

  async #connect(): Promise<void> {
    const { config, datacenter, platform, timers, serverRole } = this.#agent;
    const query = new URLSearchParams({
      from: datacenter,
      id: config.nodeId,
      node: config.nodeName,
      cluster: serverRole.forming.cluster.value,
      rebuilt: String(this.#rebuiltMs),
    });
    const url = `${this.worker.address}${TUNNEL_PATH}?${query}`;
    const headers = keyHeaders(this.worker.token);
    const over = new AbortController();
    try {
      // Runtimes do not say why a WebSocket was refused.
      const asking = platform
        .fetch(new Request(url, { headers, redirect: "manual", signal: over.signal }))
        .then(refusalIn);
      const refusal = await timers.within(TIMEOUT_MS, asking, () => new Error("no answer in time"));
      if (refusal !== null) this.#retry(refusal);
      else if (await isOlderWorker(this.#agent, this.worker).catch(() => false)) this.#retry(olderMessage("It"));
      else if (!this.#isStopped) this.#open(url.replace(/^http/, "ws"), headers);
    } catch (error) {
      this.#retry(wordsOf(error));
    } finally {
      over.abort();
    }
  }

  #open(url: string, headers: Record<string, string>): void {
    const { platform, timers } = this.#agent;
    const open = platform.webSocket?.bind(platform);
    if (open === undefined) return this.#setFault("this runtime cannot open a WebSocket");
    const reader = new PartReader();
    let openedAt: number | null = null;
    const socket = new PingedSocket({
      open,
      url,
      headers,
      timers,
      decode: decodeTunnelMessage,
      message: (message) => {
        if (openedAt !== null) {
          if (message.type === "part") void this.#serve(replies, message, reader.read(message));
        } else if (message.type === "welcome" && message.proof === proofOf("worker", this.worker.token)) {
          openedAt = timers.now;
          this.#setFault(null);
        } else {
          socket.close();
          this.#retry(NOT_INVITED);
        }
      },
      closed: (_code, why) => {
        replies.close();
        if (openedAt !== null && timers.now - openedAt > TIMEOUT_MS) this.#retries = 0;
        // Every deployment closes the socket. That is no fault, unless the next attempt fails too.
        this.#retry(openedAt === null ? why : null);
      },
    });
    const replies = new TunnelReplies(socket, () => timers.now);
    this.#socket = socket;
  }

  /** The Worker may do what a caller at `ports.gateway` may. */
  async #serve(replies: TunnelReplies, { id, path }: TunnelPart, body: Uint8Array | "too large" | null): Promise<void> {
    const reply = (bytes: Uint8Array): Promise<void> => replies.send(id, bytes);
    if (body === null) return;
    if (body === "too large")
      return reply(
        encodeError(
          new OperationalError(
            "payload-too-large",
            "The request is too large to be forwarded: send it to that datacenter directly",
          ),
        ),
      );
    if (this.#calls >= CALLS_MAX)
      return reply(
        encodeError(new OperationalError("unreachable", `it is answering ${CALLS_MAX} calls of this Worker already`)),
      );
    this.#calls += 1;
    await reply(await this.#agent.network.gateway.handle(path, body, this.worker.address));
    this.#calls -= 1;
  }

  #retry(fault: string | null): void {
    if (this.#isStopped) return;
    const { timers, random } = this.#agent;
    const delayMs =
      this.#retries < QUICK_RETRIES ? backoffMs(this.#retries, RETRY_MIN_MS, RETRY_SOON_MS) : RETRY_LATE_MS;
    this.#retries += 1;
    this.#timer = timers.after(delayMs * (1 + random.float() / 4), () => void this.#connect());
    this.#setFault(fault);
  }

  #setFault(fault: string | null): void {
    if (fault === this.fault) return;
    this.fault = fault;
    const { datacenter, address } = this.worker;
    if (fault === null) this.#agent.log.info("connected to an invited Worker", { datacenter, address });
    else
      this.#agent.log.warn("failed to connect to an invited Worker, will retry", { datacenter, address, error: fault });
    this.#changed();
  }
}

/** Reads only the start of the body, because the address may be anybody's. */
async function refusalIn({ status, headers, body }: Response): Promise<string | null> {
  if (status === NO_CONTENT) return null;
  const isText = headers.get("content-type")?.startsWith("text/plain") === true;
  if (status === FORBIDDEN && isText) return NOT_INVITED;
  const start = isText ? (await body?.getReader().read())?.value : undefined;
  const said = new TextDecoder().decode(start?.subarray(0, REASON_CHARS_MAX)).trim();
  return `it answered ${status}${said && `: ${said}`}`;
}
