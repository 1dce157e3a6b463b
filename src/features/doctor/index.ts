// Finding out what is wrong with a datacenter: `doctor` and `try`. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";

/** It starts nothing in an agent. Its routes are in api.ts, and its commands in features/commands.ts. */
export const doctor: Feature = {};
