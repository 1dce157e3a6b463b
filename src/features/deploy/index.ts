// Deploying a service: `run`, `services drain` and `services wait`. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";

/** It adds nothing to an agent, because it uses only the public API. Its commands are in features/commands.ts. */
export const deploy: Feature = {};
