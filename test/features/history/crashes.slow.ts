// Servers on all three runtimes are killed at once while clients write. Afterwards no journal has a gap.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, type History, type JournalRow } from "../../../src/client/admin.ts";
import { eventually } from "../../support/eventually.ts";
import { GroupProcesses } from "../../system/clusters/group.ts";

const SETTINGS = "-hcl=raft_snapshot_threshold = 8\nraft_trailing_logs = 8";

test("after kill -9 of all servers, every server's journal has each acknowledged write once", async (t) => {
  const group = await GroupProcesses.start(["node", "bun", "deno"], { words: [SETTINGS] });
  t.after(() => group.stop());
  const acknowledged: string[] = [];
  let count = 0;
  for (let round = 1; round <= 2; round++) {
    await group.settled();
    let isOver = false;
    const writers = group.servers.map(async (server) => {
      for (;;) {
        const value = String(count++);
        const reply = await server.send("PUT", "/v1/kv/a", value).catch(() => null);
        if (reply?.text === "true") acknowledged.push(btoa(value));
        if (isOver) return;
      }
    });
    await eventually("several snapshots were due", () => acknowledged.length > round * 300).finally(
      () => (isOver = true),
    );
    await Promise.all([...group.servers.map((server) => server.signal("SIGKILL")), ...writers]);
    for (const server of group.servers) server.start();
  }
  await group.add("s4", "node");
  for (const { name, base } of group.servers) {
    const { history, kv } = createClient({ address: base });
    await eventually(`${name} has the whole journal`, () =>
      history.kv("a").then(
        ({ value }) => value.Begins.Index === 0,
        () => false,
      ),
    );
    const rows: JournalRow[] = [];
    for (let until: number | null | undefined; until !== null;) {
      const page: History = (await history.kv("a", { until })).value;
      rows.push(...page.Rows);
      until = page.Next;
    }
    for (const [at, row] of rows.entries()) assert.deepEqual(row.Before, rows[at + 1]?.After ?? null, name);
    const values = rows.map(({ After }) => After?.["Value"] as string);
    assert.deepEqual(values.filter((value) => acknowledged.includes(value)).sort(), acknowledged.sort(), name);
    assert.ok(rows.every(({ By }) => By?.Address === "127.0.0.1"));
    const { Index } = rows.at(-10)!;
    assert.equal((await kv.get("a", { at: Index })).value?.ModifyIndex, Index);
  }
  assert.match(group.servers.at(-1)!.log, /installed snapshot/);
});
