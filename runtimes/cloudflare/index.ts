// The entry point that wrangler deploys (wrangler.toml): the Worker and its lazily loaded Durable Object classes.
import { type ExportedObject, loadedObject, type ObjectClass } from "./worker/lazy-object.ts";
import type { Bindings } from "./worker-variables.ts";
import { answer, wakeAll } from "./worker/worker.ts";

/** A datacenter: datacenter-object.ts. */
export const DatacenterObject: ObjectClass = loadedObject(
  async () => (await import("./datacenter/datacenter-object.ts")).DatacenterObject,
);
/** Runs checks for a datacenter. */
export const CheckerObject: ObjectClass = loadedObject(
  async () => (await import("./checker/checker-object.ts")).CheckerObject,
);
/** Answers stale reads for a datacenter. */
export const ReplicaObject: ObjectClass = loadedObject(
  async () => (await import("./replica/replica-object.ts")).ReplicaObject,
);
/** The third voter of a datacenter that runs elsewhere. */
export const WitnessObject: ObjectClass = loadedObject(
  async () => (await import("./witness/witness-object.ts")).WitnessObject,
);

// `wrangler types` also uses each class's name as a type.
/** An instance of the class. */
export type DatacenterObject = ExportedObject;
/** An instance of the class. */
export type CheckerObject = ExportedObject;
/** An instance of the class. */
export type ReplicaObject = ExportedObject;
/** An instance of the class. */
export type WitnessObject = ExportedObject;

/** The Worker. A Cron Trigger restarts its checks after a quota has made it lose its alarm. */
const worker: {
  fetch(request: Request, env: Bindings): Promise<Response>;
  scheduled(event: unknown, env: Bindings): Promise<void>;
} = {
  fetch: (request, env) => answer(request, env),
  scheduled: (_event, env) => wakeAll(env),
};
export default worker;
