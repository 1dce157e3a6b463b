// Gives the product's streams what a runtime gives them: a clock, connections, and separate requests.
import { BodyBudget } from "../../../runtimes/peer-body-budget.ts";
import { PEER_BODY_BYTES_MAX, type PeerHandle } from "../../../runtimes/peer-call-limits.ts";
import type { StreamClock } from "../../../runtimes/peer-clock.ts";
import { PeerLink } from "../../../runtimes/peer-link.ts";
import type { OpenStream, StreamOptions } from "../../../runtimes/peer-stream-client.ts";
import { serveStream, STREAM_PATH } from "../../../runtimes/peer-stream-server.ts";
import { StreamPeers } from "../../../runtimes/peer-streams.ts";
import type { Peers } from "../../../src/platform.ts";
import { encodeError } from "../../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { hostOf, type Network } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import { SimSocket } from "./socket.ts";
import { Tcp } from "./tcp.ts";

/** A connection that TLS no longer allows is closed this long after its first refusal. */
const LAST_REPLIES_MS = 500;

const hasStreams = (agent: SimAgent | undefined): boolean => agent !== undefined && agent.kind !== "witness";

/** The transport of an agent's present life. */
export function streamTransport(network: Network, agent: SimAgent): Peers {
  const clock = clockOf(network, agent);
  const requests: Peers = {
    call: (address, path, body, timeoutMs, _sending, _datacenter, tracker) =>
      network.single(agent, address, path, body, timeoutMs, tracker),
  };
  const streams = new StreamPeers(requests, (address, options) => open(network, agent, address, options), clock);
  return {
    call(address, path, body, ...rest) {
      const peers = hasStreams(agent) && hasStreams(network.agentAt(hostOf(address))) ? streams : requests;
      return peers.call(address, path, network.said(agent, address, path, body), ...rest);
    },
  };
}

/** Its timers wait while the agent is frozen, and end with its present life. */
function clockOf({ events }: Network, agent: SimAgent): StreamClock {
  const { life, clock } = agent;
  const after: StreamClock["after"] = (ms, fire) => {
    let isWanted = true;
    const event = events.after(Math.ceil(ms) / clock.rate, () => agent.run(life, () => isWanted && fire()));
    return () => {
      isWanted = false;
      events.cancel(event);
    };
  };
  return {
    now: () => clock.now(),
    soon: (fire) => void after(0, fire),
    after,
    every(ms, fire) {
      const tick = (): void => {
        cancel = after(ms, tick);
        fire();
      };
      let cancel = after(ms, tick);
      return () => cancel();
    },
  };
}

/** Takes two round trips: the peer's kernel accepts the connection, and its process answers the request. */
function open(network: Network, from: SimAgent, address: string, options: StreamOptions): Promise<OpenStream> {
  const to = network.agentAt(hostOf(address))!;
  const { life } = from;
  const clock = clockOf(network, from);
  const refuses = (): boolean => !to.listens(address) || !hasStreams(to) || isTlsRefused(network, from, to);
  return new Promise((resolve, reject) => {
    let caller: SimSocket | undefined;
    let hasFailed = false;
    const fail = (): void => {
      hasFailed = true;
      caller?.close();
      reject(new OperationalError("unreachable", `${address}: no stream`));
    };
    /** Starts a round trip, and returns the function that ends it. */
    const timed = (then: () => void): (() => void) => {
      const startedMs = clock.now();
      const cancel = clock.after(options.timeoutMs, fail);
      return () => {
        cancel();
        if (hasFailed) return;
        options.measured(clock.now() - startedMs);
        then();
      };
    };
    const connected = timed(() => {
      if (refuses()) return fail();
      const own = (caller = new SimSocket(network, from, to.host, false));
      const listener = (own.other = new SimSocket(network, to, from.host, true));
      listener.other = own;
      const answered = timed(() => {
        own.link = new PeerLink(own, options, options.isOrdered, clock);
        resolve({ link: own.link, hold() {} });
      });
      own.send(() => {
        listener.link = serve(network, from, address, listener);
        listener.send(answered);
      });
    });
    new Tcp(network.route(from.host, to.host, false)).write(STREAM_PATH, 0, false, () => {
      const then = refuses() ? fail : connected;
      new Tcp(network.route(to.host, from.host, true)).write(STREAM_PATH, 0, false, () => from.run(life, then));
    });
  });
}

const isTlsRefused = (network: Network, from: SimAgent, to: SimAgent): boolean =>
  (network.tlsRefusal?.(from, to, STREAM_PATH) ?? null) !== null;

function serve(network: Network, from: SimAgent, address: string, socket: SimSocket): PeerLink {
  const to = network.agentAt(hostOf(address))!;
  const clock = clockOf(network, to);
  const handle: PeerHandle = (path, body) =>
    new Promise((resolve) =>
      network.serve(from, address, path, body, {
        answer: (reply) => resolve(network.replyOf(to.host, from.host, path, reply)),
        refuse(code, why) {
          if (socket.isClosed) return;
          resolve(encodeError(new OperationalError(code, why, { subcode: "own-certificate" })));
          if (isTlsRefused(network, from, to)) clock.after(LAST_REPLIES_MS, () => socket.link!.close(why));
        },
      }),
    );
  const budget = new BodyBudget(PEER_BODY_BYTES_MAX);
  return serveStream(handle, { from: from.host, budget }, socket, clock);
}
