// Each row of slow links, in each of its setups.
import { COMMAND_ROWS, MIGRATION_ROWS } from "./command-rows.ts";
import { DATACENTER_ROWS } from "./datacenter-rows.ts";
import { DOCTOR_ROWS } from "./doctor-rows.ts";
import { FEDERATION_ROWS } from "./federation-rows.ts";
import { GATEWAY_ROWS } from "./gateway-rows.ts";
import { POOL_ROWS } from "./pool-rows.ts";
import { REPLICA_ROWS } from "./replica-rows.ts";
import { inScene, nameOf, SETUPS } from "./scene.ts";
import { SNAPSHOT_ROWS } from "./snapshot-rows.ts";
import { STORAGE_ROWS } from "./storage-rows.ts";
import { WITNESS_ROWS } from "./witness-rows.ts";

const ROWS = [
  COMMAND_ROWS,
  MIGRATION_ROWS,
  DATACENTER_ROWS,
  DOCTOR_ROWS,
  FEDERATION_ROWS,
  GATEWAY_ROWS,
  POOL_ROWS,
  REPLICA_ROWS,
  SNAPSHOT_ROWS,
  STORAGE_ROWS,
  WITNESS_ROWS,
].flat();

export const CASES = ROWS.flatMap(({ title, setups = SETUPS, skip, play }) =>
  setups.map((setup) => ({ title: `${title} (${nameOf(setup)})`, skip, run: () => inScene(setup, play) })),
);

/** The runner makes a job of each, so that they wait side by side. @public */
export const TITLES: readonly string[] = CASES.map(({ title }) => title);
