// A datacenter on machines can invite a Worker to join it. Its servers then open WebSockets to the Worker, called
// tunnels. This file admits those sockets, and tunnels.ts uses them.
import type { Agent } from "../../../src/agent/agent.ts";
import type { Applicant } from "../../../src/features/invited-worker/accepted-clusters.ts";
import { KEY_HEADER, TUNNEL_PATH } from "../../../src/features/invited-worker/invitation.ts";
import type { ObjectSocket } from "../object-state.ts";
import { givenInvitation, invitationFault, invitedKey } from "../own-invitation.ts";
import type { Environment } from "../worker-variables.ts";
import { isSame } from "../worker/secret-guard.ts";
import type { SocketPurpose } from "./sockets.ts";

const NAME_CHARS_MAX = 256;

/** A socket's attachment: the server at its other end. */
export interface TunnelEnd {
  readonly datacenter: string;
  readonly id: string;
  readonly node: string;
  /** When the socket was opened, in epoch milliseconds. */
  readonly sinceMs: number;
}

/** Takes the events of those sockets. */
export interface TunnelEvents {
  /** Returns the reply to a request that has the key, or null if its server may connect. */
  admit(url: URL): Promise<Response | null>;
  opened(socket: ObjectSocket): void;
  message(socket: ObjectSocket, data: string | ArrayBuffer): void;
  close(socket: ObjectSocket, why: string): void;
}

/** The handler of each agent's tunnels. Only the agent of an invited Worker has one. */
export const tunnelsOf: WeakMap<Agent, TunnelEvents> = new WeakMap();

/**
 * Returns null if the socket may open. The request needs the invitation's key. The other end of a tunnel can pose as
 * the primary, so no other secret of the Worker will do.
 */
export async function answerTunnelRequest(
  request: Request,
  environment: Environment,
  agent: Agent,
): Promise<Response | null> {
  const url = new URL(request.url);
  const hasAcls = agent.gate.isOn;
  const key = invitedKey(environment, hasAcls, url);
  if (key === "" || !(await isSame(request.headers.get(KEY_HEADER) ?? "", key)))
    return new Response("Permission denied: this Worker does not have that invitation\n", { status: 403 });
  const fault = invitationFault(givenInvitation(environment)!, environment, hasAcls);
  if (fault !== null) return new Response(fault, { status: 409 });
  const reply = await tunnelsOf.get(agent)!.admit(url);
  return reply ?? (request.headers.has("upgrade") ? null : new Response(null, { status: 204 }));
}

/** The server that asks for a socket. */
export function applicantIn({ searchParams }: URL): Applicant {
  const field = (name: string): string => (searchParams.get(name) ?? "").slice(0, NAME_CHARS_MAX);
  const rebuiltMs = Number(field("rebuilt")) || 0;
  return { datacenter: field("from"), id: field("id"), node: field("node"), cluster: field("cluster"), rebuiltMs };
}

/** Handles those sockets. */
export const tunnelSockets: SocketPurpose = {
  name: "tunnel",
  serves: (path) => path === TUNNEL_PATH,
  admit(request) {
    const { datacenter, id, node } = applicantIn(new URL(request.url));
    return { attachment: { datacenter, id, node, sinceMs: Date.now() } satisfies TunnelEnd };
  },
  opened: (socket, { running }) => tunnelsOf.get(running.agent)?.opened(socket),
  message: (socket, data, { running }) => tunnelsOf.get(running.agent)?.message(socket, data),
  closed: (socket, _code, _reason, { running }) =>
    tunnelsOf.get(running.agent)?.close(socket, "the connection was lost"),
};
