// The link between servers on machines and a datacenter on Cloudflare Workers that they have invited. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";

/** It attaches nothing by itself. `init` makes all invitations, and adds `InvitedWorkers` to each of its servers. */
export const invitedWorker: Feature = {};
