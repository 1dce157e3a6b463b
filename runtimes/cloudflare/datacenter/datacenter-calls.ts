// Calls between an object and other datacenters. All are HTTP requests to a gateway (`remote_datacenters`). Objects of
// the same Worker need no configuration to find each other, and their calls stay inside the Worker.
import type { Peers } from "../../../src/platform.ts";
import type { RunningAgent } from "../../../src/index.ts";
import type { SAME_WORKER } from "../../../src/rpc/wire/gateway-incoming.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { DATACENTER_HEADER } from "../object-protocol.ts";
import type { ObjectNamespace } from "../object-state.ts";
import { withAclMark } from "../acl-mismatch.ts";
import { limitedBody } from "../limited-body.ts";

/** Maximum size of a call. An object has 128 MB of memory. */
const CALL_BYTES_MAX = 32 * 1024 * 1024;
/** The host suffix by which objects of one Worker address each other. */
const OBJECT_HOST = ".object.internal";
/** Importing the value would load the whole agent into the objects that only use `readCallBody`. */
const INNER: typeof SAME_WORKER = "this Worker";

/** Serves a call from another datacenter at address `from`. The Worker has already authenticated it. */
export async function serveCall(
  gateway: RunningAgent["gateway"],
  request: Request,
  path: string,
  from: string,
): Promise<Response> {
  if (request.method !== "POST") return new Response(null, { status: 405, headers: { Allow: "POST" } });
  const refusal = gateway.refusal(path, null, from);
  if (refusal !== null) return new Response(null, { status: refusal });
  const body = await readCallBody(request);
  if (body === null) {
    // A caller that is still sending would see a broken connection instead of the reason.
    if (!request.bodyUsed) await request.body?.pipeTo(new WritableStream()).catch(() => {});
    return new Response(null, { status: 413 });
  }
  // Cloudflare gives every request from outside this header.
  const isInner = !request.headers.has("cf-connecting-ip") && new URL(request.url).hostname.endsWith(OBJECT_HOST);
  const answer = await gateway.handle(path, body, isInner ? INNER : from);
  return new Response(answer as Uint8Array<ArrayBuffer>, { headers: { "Content-Type": "application/octet-stream" } });
}

/** Reads the body of a call. Returns null if it is too large. */
export const readCallBody = (request: Request): Promise<Uint8Array | null> => limitedBody(request, CALL_BYTES_MAX);

/** The address of a datacenter object within its Worker. */
export const objectAddress = (datacenter: string): string => `https://${datacenter}${OBJECT_HOST}`;

/** Sends a request to another object of this Worker. Returns null if it is addressed elsewhere. */
export function toObject(objects: ObjectNamespace, request: Request, hasAcls: boolean): Promise<Response> | null {
  const { hostname } = new URL(request.url);
  if (!hostname.endsWith(OBJECT_HOST)) return null;
  const datacenter = hostname.slice(0, -OBJECT_HOST.length);
  const inner = new Request(request);
  inner.headers.set(DATACENTER_HEADER, datacenter);
  return withAclMark(objects.get(objects.idFromName(datacenter)), hasAcls).fetch(inner);
}

/** An object is the only server of its datacenter. It calls only gateways, and uses `fetch` for that. */
export const noPeers: Peers = {
  call: (address) =>
    Promise.reject(
      new OperationalError("unreachable", `${address}: only gateways of other datacenters can be called from here`),
    ),
};
