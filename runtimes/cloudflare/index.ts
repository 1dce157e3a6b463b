// What wrangler deploys (wrangler.toml): the Worker, and the classes of its objects, each a module that the Worker itself does not load.
import { loadedObject, type ObjectClass } from "./worker/lazy-object.ts";
import type { Environment } from "./settings.ts";
import { answer } from "./worker/worker.ts";

export type { Environment } from "./settings.ts";

/** A datacenter: datacenter-object.ts. */
export const DatacenterObject: ObjectClass = loadedObject(
  async () => (await import("./datacenter/datacenter-object.ts")).DatacenterObject,
);
/** What runs checks for one. */
export const CheckerObject: ObjectClass = loadedObject(
  async () => (await import("./checker/checker-object.ts")).CheckerObject,
);
/** What answers stale reads of one. */
export const ReplicaObject: ObjectClass = loadedObject(
  async () => (await import("./replica/replica-object.ts")).ReplicaObject,
);
/** The third vote of one that is elsewhere. */
export const WitnessObject: ObjectClass = loadedObject(
  async () => (await import("./witness/witness-object.ts")).WitnessObject,
);

/** The Worker. */
const worker: { fetch(request: Request, environment: Environment): Promise<Response> } = { fetch: answer };
export default worker;
