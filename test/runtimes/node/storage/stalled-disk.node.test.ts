// A client agent whose disk stalls while it has much to read and to save.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, RUNTIMES, temporaryDir } from "../../../support/process.ts";
import { skipWithoutStrace, stalledClient } from "./stalled-disk.ts";

const skip = skipWithoutStrace();
/** More than any runtime has threads. */
const MANY = 40;

for (const runtime of RUNTIMES) {
  test(`on ${runtime}, gzip and checks by name go on while disk work piles up`, { skip }, async (t) => {
    const ui = temporaryDir();
    // Opening a pipe without a writer hangs.
    execFileSync("mkfifo", [join(ui.path, "hung.js")]);
    const config = { ui_config: { dir: ui.path } };
    const { send, goesOn, resume } = await stalledClient(t, runtime, config).finally(() => t.after(ui.remove));

    const saves = Array.from({ length: MANY }, (_, n) => send("/v1/agent/service/register", `{"Name":"s${n}"}`));
    const services = async (): Promise<object> => (await (await send("/v1/agent/services")).json()) as object;
    await eventually("all wait to be saved", async () => Object.keys(await services()).length === MANY);
    await goesOn();
    await resume();
    for (const reply of await Promise.all(saves)) assert.equal(reply.status, 200);

    writeFileSync(join(ui.path, "well.js"), "served");
    assert.equal(await (await send("/ui/well.js")).text(), "served");
    for (let n = 0; n < MANY; n++) send("/ui/hung.js").catch(() => {});
    // The first round may overtake those requests.
    await goesOn();
    await goesOn();
  });
}
