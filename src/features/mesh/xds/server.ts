// Serves an agent's xDS streams. A runtime's gRPC listener loads it for the first call. See DESIGN.md.
import type { Agent } from "../../../agent/agent.ts";
import { streamStatus } from "./client-status.ts";
import { XdsFeed } from "./feed/feed.ts";
import { KeptClients } from "./feed/kept-clients.ts";
import type { GrpcCall, GrpcHandler } from "./grpc-call.ts";
import { runningStreams } from "./running-streams.ts";
import { XdsSession, type SessionHost } from "./session.ts";
import { loadWire, type Wire } from "./wire/messages.ts";

const STREAMS_MAX = 10_000;
/** How many messages a call may send while the codec loads. */
const EARLY_MAX = 32;
const ENDED: GrpcHandler = { receive() {}, drained() {}, closed() {} };

type Host = SessionHost & { opened: number; isStopped: boolean };

const hosts = new WeakMap<Agent, Host>();
let loaded: Wire | null = null;

/** Starts to serve one call of `StreamAggregatedResources`. */
export function openStream(agent: Agent, call: GrpcCall): GrpcHandler {
  if (loaded === null) return afterLoading(agent, call);
  const host = hosts.get(agent) ?? startHost(agent, loaded);
  if (host.isStopped) call.end("unavailable", "The agent is stopping");
  else if (host.sessions.size < STREAMS_MAX) return new XdsSession(host, String(++host.opened), call);
  else call.end("resourceExhausted", `An agent serves at most ${STREAMS_MAX} xDS streams: use another agent`);
  return ENDED;
}

function afterLoading(agent: Agent, call: GrpcCall): GrpcHandler {
  let early: Uint8Array[] | null = [];
  let handler = ENDED;
  const giveUp = (message: string): void => {
    if (early !== null) call.end("unavailable", message);
    early = null;
  };
  loadWire().then(
    (wire) => {
      loaded = wire;
      const messages = early;
      if (messages === null) return;
      handler = openStream(agent, call);
      early = null;
      for (const message of messages) handler.receive(message);
    },
    (error: Error) => giveUp(error.message),
  );
  return {
    receive(message) {
      if (early === null) handler.receive(message);
      else if (early.push(Uint8Array.from(message)) > EARLY_MAX) giveUp("The agent is not ready yet");
    },
    drained: () => handler.drained(),
    closed() {
      early = null;
      handler.closed();
    },
  };
}

function startHost(agent: Agent, wire: Wire): Host {
  const { metrics, tokens } = agent;
  const sessions = new Set<XdsSession>();
  const feed = new XdsFeed(agent, wire.encodeInSteps, wire.canonical);
  const kept = new KeptClients(feed);
  const pushes = metrics.counter("xds.server.pushes", "Counts the responses that were sent to xDS clients");
  const rejections = metrics.counter("xds.server.rejections", "Counts the responses that xDS clients rejected");
  const host = { feed, wire, sessions, kept, waiting: { bytes: 0 }, pushes, rejections, opened: 0, isStopped: false };
  hosts.set(agent, host);
  metrics.gauges((gauge) => gauge("xds.server.streams", sessions.size, "Open xDS streams"));
  tokens.onChange((kind) => {
    if (kind !== "default") return;
    for (const session of sessions)
      if (session.client?.usesDefaultToken === true && session.client.token.token !== tokens.default)
        session.end("unavailable", "The agent's default token has changed");
  });
  agent.add({
    stop() {
      host.isStopped = true;
      for (const session of sessions) session.end("unavailable", "The agent is stopping");
      kept.drop();
    },
  });
  runningStreams.set(agent, streamStatus(host));
  return host;
}
