// Where the status routes find an agent's streams. They must not load the rest of xDS to learn that there are none.
import type { XdsClient, XdsClientDetail } from "../../../types/xds.ts";

/** The open streams of one agent. */
export interface RunningStreams {
  /** With a service, only its sidecars and the clients that follow its chain. */
  list(service?: string): Promise<XdsClient[]>;
  /** Finds a stream by its ID, or else the newest one with this name. */
  find(idOrName: string): XdsClientDetail | null;
}

/** An agent has an entry from its first stream on. */
export const runningStreams: WeakMap<object, RunningStreams> = new WeakMap();
