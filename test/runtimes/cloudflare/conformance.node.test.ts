// Compares a Worker with every recorded answer of a real Consul. Worker-specific differences are listed here and in
// test/system/conformance/differences.md.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { acceptedDifferences } from "../../system/conformance/accepted.ts";
import { bundle, type WorkerCode } from "./local-worker.ts";
import { AREAS, replayWorker } from "./replay.ts";

/** The steps that differ on a Worker, grouped by reason. */
const DIFFERENT: Readonly<Record<string, readonly string[]>> = {
  "there is no WAN pool": [
    "agent: self, members and the rest / 3. GET /v1/agent/members?wan=1",
    "session: coordinates and status / 1. GET /v1/coordinate/datacenters",
  ],
  "an object looks at itself whenever it is asked, an agent some seconds after its start": [
    "config-entries: operator / 1. GET /v1/operator/raft/configuration",
    "config-entries: operator / 5. GET /v1/operator/autopilot/health",
  ],
  "an object can run neither programs nor gRPC checks, and says so": [
    "agent: node checks / 13. PUT /v1/agent/check/register",
    "agent: node checks / 17. PUT /v1/agent/check/deregister/grpc",
    "agent: bad registrations / 19. PUT /v1/agent/check/register",
  ],
  "its configuration comes with a deployment, and there is no machine to tell of": [
    "agent: self, members and the rest / 8. PUT /v1/agent/reload",
    "agent: self, members and the rest / 11. GET /v1/agent/host",
    "cli: members and operator / 20. $ reload",
  ],
  "DNS over HTTPS has no datagrams, for which UDP shortens an answer": [
    "dns: many answers / 61. DNS A many.service.consul",
    "dns: many answers / 63. DNS SRV many.service.consul",
    "dns: many answers / 64. DNS SRV many.service.consul",
  ],
  "an object that has left is there again for who asks": ["cli: leaving / 2. $ members"],
};

let code: WorkerCode;
before(async () => {
  code = await bundle();
});

// Areas run concurrently, because they spend much of their time waiting.
describe("conformance on a Worker", { concurrency: 2 }, () => {
  for (const area of AREAS) {
    test(`a Worker's ${area} answers match Consul's, except for the listed differences`, async () => {
      const accepted = acceptedDifferences();
      const listed = Object.values(DIFFERENT)
        .flat()
        .filter((step) => step.startsWith(`${area}: `));
      const different = (await replayWorker(area, code))
        .map(({ id, differences }) => ({ step: `${area}: ${id}`, differences }))
        .filter(({ step, differences }) => differences.length > 0 && !accepted.has(step));
      assert.deepEqual(
        different.filter(({ step }) => !listed.includes(step)),
        [],
      );
      assert.deepEqual(
        listed.filter((name) => !different.some(({ step }) => step === name)),
        [],
        "listed, but answered as recorded",
      );
    });
  }
});
