// Each row of slow links, in its usual setup, or with PROCONSUL_TEST_MATRIX=full in all of them. The usual setups are
// spread so that streams, gossip, the HTTP listener, web requests, commands, storage, the client and TLS each meet a
// slow link on every runtime.
import assert from "node:assert/strict";
import { COMMAND_ROWS, MIGRATION_ROWS } from "./command-rows.ts";
import { DATACENTER_ROWS } from "./datacenter-rows.ts";
import { DOCTOR_ROWS } from "./doctor-rows.ts";
import { FEDERATION_ROWS } from "./federation-rows.ts";
import { GATEWAY_ROWS } from "./gateway-rows.ts";
import { POOL_ROWS } from "./pool-rows.ts";
import { REPLICA_ROWS } from "./replica-rows.ts";
import { inScene, nameOf, type Row, type Setup, SETUPS } from "./scene.ts";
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

function setupsOf({ title, setups = SETUPS, usual = nameOf(setups[0]!) }: Row): readonly Setup[] {
  if (usual === "all" || process.env.PROCONSUL_TEST_MATRIX === "full") return setups;
  return [setups.find((setup) => nameOf(setup) === usual) ?? assert.fail(`"${title}" has no setup "${usual}"`)];
}

export const CASES = ROWS.flatMap((row) =>
  setupsOf(row).map((setup) => ({
    title: `${row.title} (${nameOf(setup)})`,
    skip: row.skip,
    run: () => inScene(setup, row.play),
  })),
);

/** The runner makes a job of each, so that they wait side by side. @public */
export const TITLES: readonly string[] = CASES.map(({ title }) => title);
