// What the alerts feature tells `doctor`, which comes before it and so cannot ask.
import type { ReceiverConfig } from "../../config/alerts.ts";

/** By server, with their files read. */
export const receiversInUse: WeakMap<object, readonly ReceiverConfig[]> = new WeakMap();
