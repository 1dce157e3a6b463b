// `proconsul/bun`: everything an agent needs on Bun. The platform, stores and configuration are shared with Node.
import { refuseOldRuntime } from "../../src/client/old-runtime.mjs";
import { type EmbeddedAgent, embed, type EmbedOptions } from "../node/embed.ts";
import { runtime } from "./runtime.ts";

export * from "../node/shared-exports.ts";
export { listenDns, recurse } from "./dns.ts";
export { listenHttp } from "./http.ts";
export { main } from "./main.ts";
export { httpPeers, listenPeers } from "./peers.ts";

refuseOldRuntime();

/** Starts an agent inside this program. @throws OperationalError that explains the problem and the fix */
export const startAgent = (options: EmbedOptions): Promise<EmbeddedAgent> => embed(options, runtime);
