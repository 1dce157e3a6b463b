// A Worker with a secret that could be guessed keeps working, and `doctor` objects.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { weakSecretsOf } from "../../../runtimes/cloudflare/weak-secrets.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import type { DoctorReport } from "../../../src/doctor/build-report.ts";
import { noise } from "../../support/noise.ts";
import type { Step } from "../../system/conformance/scenario.ts";
import { runHere } from "./command-line.ts";
import { bundle, LocalWorker } from "./local-worker.ts";

test("a secret is weak if it is short or repetitive", () => {
  const isWeak = (PROCONSUL_TOKEN: string) => weakSecretsOf({ PROCONSUL_TOKEN } as Environment).length > 0;
  for (const secret of ["x", "0123456789abcde", "a".repeat(64), "00000000-0000-0000-0000-000000000001"])
    assert.ok(isWeak(secret), secret);
  for (const secret of ["", "0123456789abcdef", "7c1e94b2-5fd8-4a36-b0e7-29c4d18f6a53", noise(32).toString("hex")])
    assert.ok(!isWeak(secret), secret);
});

test("`doctor` names each weak secret of a Worker, and passes once they are replaced", async (t) => {
  const examine = async (bindings: Record<string, string>): Promise<DoctorReport> => {
    const worker = await LocalWorker.start({ code: await bundle(), bindings });
    t.after(() => worker.stop());
    const step = { env: { CONSUL_HTTP_TOKEN: bindings.PROCONSUL_TOKEN } } as unknown as Step;
    assert.equal((await runHere(["kv", "put", "a", "1"], step, worker.base, ".")).code, 0);
    return JSON.parse((await runHere(["doctor", "-format=json"], step, worker.base, ".")).out);
  };
  const { Findings } = await examine({ PROCONSUL_TOKEN: "x", PROCONSUL_GATEWAY_TOKEN: "secret" });
  assert.deepEqual(
    Findings.filter(({ Check }) => Check === "worker-secrets").map(({ Severity, Commands }) => [Severity, Commands[1]]),
    ["PROCONSUL_TOKEN", "PROCONSUL_GATEWAY_TOKEN"].map((name) => ["critical", `npx wrangler secret put ${name}`]),
  );
  assert.ok((await examine({ PROCONSUL_TOKEN: randomUUID() })).Passed.includes("worker-secrets"));
});
