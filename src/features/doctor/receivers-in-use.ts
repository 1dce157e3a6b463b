// What the alerts feature tells `doctor`, which comes before it and so cannot ask.
import type { ReceiverConfig } from "../../config/alerts.ts";

/** Each server's alert receivers, with their files read. The key is the server's agent. */
export const receiversInUse: WeakMap<object, readonly ReceiverConfig[]> = new WeakMap();
