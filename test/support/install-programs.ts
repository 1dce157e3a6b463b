// Installs the pinned programs that tests would otherwise fetch on demand. CI does this first, so that a registry's
// outage fails the set-up and not a test.
import process from "node:process";
import { fetchInstaller } from "../system/package/user-machine.ts";
import { envoyPath } from "./envoy.ts";

if (envoyPath() === null) process.exit(1);
for (const name of ["npm 11", "npm 12", "pnpm", "yarn"] as const) await fetchInstaller(name);
