// The features that every entry point builds in. A new feature is one folder, and one line here. See DESIGN.md.
import type { CoreOptions } from "../agent/agent-options.ts";
import type { Feature } from "../http/feature.ts";
import { lazy } from "../util/lazy.ts";
import { alerts } from "./alerts/index.ts";
import { backup, type BackupOptions } from "./backup/index.ts";
import { ca, type CaOptions } from "./ca/index.ts";
import { deploy } from "./deploy/index.ts";
import { doctor } from "./doctor/index.ts";
import { history } from "./history/index.ts";
import { init } from "./init/index.ts";
import { invitedWorker } from "./invited-worker/index.ts";
import { lockOut } from "./lock-out/index.ts";
import { login } from "./login/index.ts";
import { mesh } from "./mesh/index.ts";
import { migration, type MigrationOptions } from "./migration/index.ts";
import { page } from "./page/index.ts";
import { rebuild } from "./rebuild/index.ts";
import { stack } from "./stack/index.ts";
import { urls } from "./urls/index.ts";

/** The options of `createAgent`. */
export interface AgentOptions extends CoreOptions, BackupOptions, CaOptions, MigrationOptions {}

const onDemand: Feature = { rest: lazy(async () => (await import("./on-demand-api.ts")).apis) };

/** Features attach in this order, and each may import those before it. A later one's `wrap` is the outer one. */
export const features: readonly Feature<AgentOptions>[] = [
  login,
  ca,
  mesh,
  page,
  migration,
  backup,
  history,
  invitedWorker,
  init,
  lockOut,
  rebuild,
  doctor,
  alerts,
  stack,
  urls,
  deploy,
  onDemand,
];
