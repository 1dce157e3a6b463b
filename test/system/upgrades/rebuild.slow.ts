// The backups of 0.8.0 in the hands of this version.
// Runner: every change
import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Machine } from "../../features/init/machines.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { runtimeCommand } from "../../support/process.ts";
import { releasedTool } from "./released.ts";

test("an archive and a snapshot that 0.8.0 wrote rebuild its datacenter after the upgrade", async (t) => {
  const old = await Machine.create(t, "s1");
  const shared = temporaryDir();
  const at = (name: string): string => join(shared.path, name);
  const running = [old];
  t.after(async () => {
    await Promise.all(running.map((machine) => machine.kill()));
    shared.remove();
  });
  old.command = [...runtimeCommand("node"), releasedTool()];
  const succeeds = async (ran: ReturnType<Machine["run"]>): Promise<void> => {
    const { code, err } = await ran;
    assert.equal(code, 0, err);
  };
  await succeeds(old.init());
  writeFileSync(at("backup.key"), btoa("a backup key of thirty-two bytes"));
  const backup = { to: `file://${at("archive")}`, every: "100ms", key_file: at("backup.key") };
  const noGrpc = { ports: { grpc_tls: -1 } };
  writeFileSync(join(old.configDir, "more.json"), JSON.stringify({ ...noGrpc, backup, connect: { enabled: true } }));
  old.start();
  const { token } = old;
  const env = { CONSUL_HTTP_TOKEN: token };
  const rootOf = async (server: Machine) => (await server.api("GET", "connect/ca/roots", token)).json?.ActiveRootID;
  await old.untilNodes(token, ["s1"]);
  await old.until("the CA", () => rootOf(old));
  const root = await rootOf(old);
  await succeeds(old.run(["kv", "put", "app/colour", "red"], { env }));
  await succeeds(old.run(["snapshot", "save", at("old.snap")], { env }));
  await old.until("the archive is up to date", async () => {
    return (await old.api("GET", "operator/backup", token)).json?.LagMs === 0;
  });
  await old.stop();
  // This version never writes to the copy before the rebuild.
  cpSync(at("archive"), at("old-archive"), { recursive: true });

  old.command = null;
  old.start();
  await old.until("the recovery file is saved", async () => {
    return (await old.run(["recovery-file", "save", at("dc1.recovery")], { env })).code === 0;
  });
  await old.kill();

  for (const source of [`-from=file://${at("old-archive")}`, `-snapshot=${at("old.snap")}`]) {
    const next = await Machine.create(t, "s2");
    running.push(next);
    await succeeds(next.init(undefined, `-rebuild=${at("dc1.recovery")}`, source));
    writeFileSync(join(next.configDir, "more.json"), JSON.stringify(noGrpc));
    next.start();
    await next.untilNodes(token, ["s2"]);
    assert.equal((await next.api("GET", "kv/app/colour", token)).json[0].Value, btoa("red"));
    assert.equal((await next.api("GET", "kv/app/colour", "")).status, 403);
    assert.equal(await rootOf(next), root);
    assert.match((await next.api("GET", "agent/connect/ca/leaf/app", token)).json.CertPEM, /BEGIN/);
    await next.kill();
  }
});
