// The Worker with objects that tests can abort (harness-objects.ts). They are loaded like the real ones.
import { checkerName } from "../../../runtimes/cloudflare/checker/checker-protocol.ts";
import worker from "../../../runtimes/cloudflare/index.ts";
import { loadedObject, type ObjectClass } from "../../../runtimes/cloudflare/worker/lazy-object.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";

export { ReplicaObject, WitnessObject } from "../../../runtimes/cloudflare/index.ts";

const objects = (): Promise<typeof import("./harness-objects.ts")> => import("./harness-objects.ts");
export const DatacenterObject: ObjectClass = loadedObject(async () => (await objects()).DatacenterObject);
export const CheckerObject: ObjectClass = loadedObject(async () => (await objects()).CheckerObject);

/** Routes `/test/checker?region=…&shard=…&do=…` to a checker, and everything else to the real Worker. */
export default {
  fetch(request: Request, environment: Environment): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const { CHECKER } = environment;
    if (pathname !== "/test/checker" || CHECKER === undefined) return worker.fetch(request, environment);
    const [region = "", shard = "", what = ""] = ["region", "shard", "do"].map((name) => searchParams.get(name) ?? "");
    const name = checkerName({ datacenter: "dc1", region, shard: Number(shard) });
    const body = JSON.stringify({ set: [], remove: [], place: { datacenter: "dc1", region, shard: Number(shard) } });
    const asked = new Request(request.url, { method: "POST", headers: { "x-test": what }, body });
    return CHECKER.get(CHECKER.idFromName(name)).fetch(asked);
  },
};
