// The recovery file, and what `init -rebuild` refuses. bad-days/rebuild-days.ts rebuilds with real processes.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Invocation } from "../../../src/cli/command.ts";
import type { Installer } from "../../../src/cli/io.ts";
import { recoveryFile } from "../../../src/doctor/recovery-file-check.ts";
import { readRebuild } from "../../../src/features/rebuild/read-backup.ts";
import { parseRecovery } from "../../../src/features/init/keys/recovery-file.ts";
import { rebuiltStore } from "../../../src/features/rebuild/rebuilt-store.ts";
import { planRebuild } from "../../../src/features/rebuild/rehearsal.ts";
import { SnapshotDecoder } from "../../../src/server/snapshots/snapshot-store.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { testConfig } from "../../support/agent.ts";
import { eventually } from "../../support/eventually.ts";
import { BACKUP, MemoryObjects } from "../backup/support.ts";
import { datacenter } from "../init/secured.ts";

const ROUTE = "operator/recovery-file";

test("the recovery file survives being saved as people do, and damage is noticed", async (t) => {
  const { File } = await (await datacenter(t, "init")).ok(`PUT ${ROUTE}`);
  const saved = [
    `\ufeff${File.replaceAll("\n", "\r\n")}`,
    `Title: dc1\nNotes: "${File.replaceAll("\n", " ")}"\nURL: none`,
    File.replaceAll(/^/gm, ">  "),
    File.replaceAll("-----", "\u2014\u2013"),
  ];
  for (const text of saved) assert.deepEqual(parseRecovery(text), parseRecovery(File));
  assert.throws(() => parseRecovery(File.split("\n").toSpliced(5, 1).join("\n")), /incomplete/);
  assert.throws(() => parseRecovery("a note"), /This is not a file from/);
});

test("only a real token that writes ACLs gets the recovery file", async (t) => {
  const dc = await datacenter(t, "init");
  const { ID } = await dc.ok("PUT acl/policy", { Name: "reads", Rules: 'acl = "read"\noperator = "write"' });
  const { SecretID } = await dc.ok("PUT acl/token", { Policies: [{ ID }] });
  await dc.ok("PUT acl/token/00000000-0000-0000-0000-000000000002", { Policies: [{ Name: "global-management" }] });
  for (const token of [SecretID, ""]) assert.equal((await dc.ask(`PUT ${ROUTE}`, token)).status, 403);
});

test("the file counts as saved once that is confirmed, also after a restore", async (t) => {
  const dc = await datacenter(t, "init");
  const snapshot = await dc.save();
  const { Fingerprint } = await dc.ok(`PUT ${ROUTE}`);
  assert.equal((await dc.ask(`PUT ${ROUTE}/saved`, dc.owner, { Fingerprint: "0" })).status, 409);
  assert.equal((await dc.ok(`GET ${ROUTE}`)).SavedMs, null);
  for (const _ of [1, 2]) await dc.ok(`PUT ${ROUTE}/saved`, { Fingerprint });
  await dc.ok("PUT snapshot", snapshot);
  const { SavedMs, Changed } = await dc.ok(`GET ${ROUTE}`);
  assert.deepEqual([typeof SavedMs, Changed], ["number", []]);
});

test("a new agent CA is listed by both of its names, and doctor names it once", async (t) => {
  const dc = await datacenter(t, "init");
  const { Fingerprint } = await dc.ok(`PUT ${ROUTE}`);
  const saved = { savedMs: 1, fingerprint: Fingerprint.replace(/^\w+/, "00000000") };
  await dc.agent.agent.server.write({ type: "setup.set-facts", saved }, "a file with another CA");
  const facts = await dc.ok(`GET ${ROUTE}`);
  assert.deepEqual(facts.Changed, ["the agent CA"]);
  assert.match(recoveryFile(facts)[0].Problem, /This has changed: the agent CA\.$/);
});

test("a rebuild refuses the backup of another datacenter of the same name", async (t) => {
  const own = await datacenter(t, "init");
  const other = await datacenter(t, "init");
  const files = { rebuild: utf8((await own.ok(`PUT ${ROUTE}`)).File), snapshot: await other.save() };
  const flags = { has: (name: string) => name in files, string: (name: string) => (name in files ? name : "") };
  const call = { flags, io: { readFile: async (name: string) => files[name] } } as unknown as Invocation;
  await assert.rejects(readRebuild(call), /The backup is not of the datacenter/);
  files.snapshot = await own.save();
  assert.ok((await readRebuild(call)).index > 1_000_000);
});

test("a rebuild says that a backup is from before the adoption, and its remedy brings the data back", async (t) => {
  const open = await datacenter(t, "open");
  await open.ok("PUT kv/colour", "red");
  const secured = await datacenter(t, "init");
  const files = { rebuild: utf8((await secured.ok(`PUT ${ROUTE}`)).File), snapshot: await open.save() };
  const flags = { has: (name: string) => name in files, string: (name: string) => (name in files ? name : "") };
  const call = { flags, io: { readFile: async (name: string) => files[name] } } as unknown as Invocation;
  const refusal = await readRebuild(call).then(() => "", String);
  assert.match(refusal, /from before dc1 was secured.*Nothing was changed.*proconsul init -datacenter=dc1\n/s);
  const fresh = await datacenter(t, "init");
  const restored = await fresh.cli(/proconsul (snapshot restore .*)/.exec(refusal)![1]!, files.snapshot);
  assert.equal(restored.code, 0, restored.err);
  assert.equal(atob((await fresh.ok("GET kv/colour"))[0].Value), "red");
  assert.equal((await fresh.ask("GET kv/colour", "")).status, 403);
});

test("a rebuild that reaches no server is a rehearsal if the archive still grows", async (t) => {
  const storage = new MemoryObjects();
  const wall = () => Date.UTC(2030, 0, 1);
  const config = { backup: { ...BACKUP, verifies: false } };
  const dc = await datacenter(t, "init", { config, platform: { openArchive: async () => storage.place(wall) } });
  const write = async (): Promise<void> => {
    await dc.ok("PUT kv/a", crypto.randomUUID());
    const { lastIndex } = dc.agent.agent.server.state;
    await eventually("the write is shipped", async () => {
      await dc.agent.advance(200);
      return (await dc.ok("GET operator/backup")).StoredIndex >= lastIndex;
    });
  };
  await write();
  const file = utf8((await dc.ok(`PUT ${ROUTE}`)).File);
  const planned = (sleep: () => Promise<void>) => {
    const io = Object.assign(new FakeIo([]), {
      wall,
      sleep,
      readFile: async () => file,
      archive: async () => storage.access(),
    });
    const flags = {
      has: (name: string) => name === "rebuild",
      string: (name: string) => (name === "rebuild" ? name : ""),
      bool: () => false,
    };
    const host = { chainAt: () => Promise.reject(new Error("firewall")) } as unknown as Installer;
    return planRebuild({ flags, io, print() {}, warn() {} } as unknown as Invocation, host);
  };
  assert.equal((await planned(async () => {})).rebuild.isRehearsal, undefined);
  const { rebuild, notes } = await planned(write);
  assert.deepEqual([rebuild.isRehearsal, rebuild.recovery.backup], [true, null]);
  assert.match(notes[0]!, /its backup archive is still being written/);
});

test("a rebuild keeps the deadlines of keys", async (t) => {
  const dc = await datacenter(t, "init");
  await dc.ok("PUT kv/code?ttl=1h", "1");
  const [{ ExpiresAt }] = await dc.ok("GET kv/code");
  const files = { rebuild: utf8((await dc.ok(`PUT ${ROUTE}`)).File), snapshot: await dc.save() };
  const flags = { has: (name: string) => name in files, string: (name: string) => (name in files ? name : "") };
  const call = { flags, io: { readFile: async (name: string) => files[name] } } as unknown as Invocation;
  const config = { ...testConfig({}), nodeName: "rebuilt" };
  const host = { wall: Date.now, random: (length: number) => crypto.getRandomValues(new Uint8Array(length)) };
  const decoder = new SnapshotDecoder();
  decoder.push(rebuiltStore(await readRebuild(call), config, host).seed.snapshot);
  assert.equal(decoder.finish().store.kvFirstDeadlineMs, Date.parse(ExpiresAt));
});

test("a rebuild takes over the checks of URLs, and a rehearsal does not", async (t) => {
  const dc = await datacenter(t, "init");
  const Check = { HTTP: "https://a.invalid", Interval: "1h" };
  await dc.ok("PUT catalog/register-url", { Name: "api", Address: "a.invalid", Check });
  const files = { rebuild: utf8((await dc.ok(`PUT ${ROUTE}`)).File), snapshot: await dc.save() };
  const flags = { has: (name: string) => name in files, string: (name: string) => (name in files ? name : "") };
  const call = { flags, io: { readFile: async (name: string) => files[name] } } as unknown as Invocation;
  const config = { ...testConfig({}), nodeName: "rebuilt" };
  const host = { wall: Date.now, random: (length: number) => crypto.getRandomValues(new Uint8Array(length)) };
  for (const isRehearsal of [false, true]) {
    const decoder = new SnapshotDecoder();
    decoder.push(rebuiltStore({ ...(await readRebuild(call)), isRehearsal }, config, host).seed.snapshot);
    const [{ Cluster }] = decoder.finish().store.urlChecks();
    assert.equal(Cluster, isRehearsal ? dc.agent.agent.server.group.cluster : "");
  }
});
