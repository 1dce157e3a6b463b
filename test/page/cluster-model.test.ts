// The words of the Cluster view: servers, backups and invitations.
import assert from "node:assert/strict";
import { test } from "node:test";
import { backupFacts, backupVerdict } from "../../page/model/backups.ts";
import { validFirst, validity, whoMayJoin } from "../../page/model/invitations.ts";
import { type Health, serverSummary } from "../../src/causes/servers.ts";
import type { BackupStatus } from "../../src/types/backup.ts";
import type { ShownInvitation } from "../../src/types/invitation.ts";

test("the page says which server is the leader, and how many can fail", () => {
  const summary = (servers: number, FailureTolerance: number, leader = 0) =>
    serverSummary({
      FailureTolerance,
      Servers: Array.from({ length: servers }, (_, at) => ({ Name: `s${at + 1}`, Leader: at === leader })),
    } as Health);
  assert.equal(summary(1, 0), "s1 is the only server. If it fails, the datacenter stops.");
  assert.equal(summary(3, 1, 1), "s2 is the leader of 3 servers. One of them can fail without an outage.");
  assert.equal(summary(5, 2), "s1 is the leader of 5 servers. 2 of them can fail without an outage.");
  assert.equal(summary(3, 0), "s1 is the leader of 3 servers. One more failure can stop the datacenter.");
  assert.equal(summary(3, 1, -1), "");
});

test("the page tells a proven backup from an unproven, an unknown and a failing one", () => {
  const shown = (more: Partial<BackupStatus>) => {
    const status = { Healthy: true, LagMs: 0, ProvenAgeMs: 7_200_000, Failures: 0, ...more } as BackupStatus;
    const [proof, lag, error] = backupFacts(status).map(([, value]) => value);
    return { status: backupVerdict(status).status, proof, lag, error };
  };
  assert.deepEqual(shown({}), {
    status: "passing",
    proof: "Taken 2 h ago",
    lag: "Up to date",
    error: "None under the current leader",
  });
  assert.deepEqual(
    [shown({ ProvenAgeMs: null }).status, shown({ ProvenAgeMs: null }).proof],
    ["warning", "None so far"],
  );
  assert.equal(shown({ LagMs: 20 }).lag, "1 s behind");
  assert.equal(shown({ ProvenAgeMs: 3 * 86_400_000 }).status, null);
  assert.deepEqual(
    [1000, 60_000].map((AgeMs) => shown({ LagMs: 9000, LastFailure: { Message: "", AgeMs } }).status),
    ["warning", "passing"],
  );
  const unreached = shown({ Healthy: false, LagMs: null, ProvenAgeMs: null });
  assert.equal(unreached.status, "critical");
  for (const text of [unreached.proof, unreached.lag]) assert.match(text, /^Unknown/);
  assert.match(shown({ Failures: 2, LastFailure: { Message: "disk full", AgeMs: 5000 } }).error, /^5 s ago: disk full/);
  // A leader of version 0.2.0 only counts.
  assert.match(shown({ Failures: 2 }).error, /^See the leader's log \(2 errors/);
});

test("the page lists valid invitations first, and says why the others are not", () => {
  const invitation = (ID: string, expiresMs: number, used: number) =>
    ({
      ID,
      Uses: 2,
      UsedBy: Array.from({ length: used }),
      ExpirationTime: new Date(expiresMs).toISOString(),
    }) as ShownInvitation;
  const all = [invitation("a", 600_000, 1), invitation("b", 600_000, 0), invitation("c", 0, 0), invitation("d", 9, 2)];
  assert.deepEqual(
    validFirst(all, 0).map((each) => `${each.ID} ${validity(each, 0)}`),
    ["b 10 min", "a 10 min", "d Used up", "c Expired"],
  );
  const terms = { Server: false, Datacenter: "", Node: "", Uses: 1 };
  assert.deepEqual(
    [{}, { Server: true, Uses: 2 }, { Node: "app-1" }, { Server: true, Datacenter: "dc2" }].map((more) =>
      whoMayJoin({ ...terms, ...more }),
    ),
    ["1 client agent", "2 servers", "app-1 (client agent)", "dc2 (new datacenter)"],
  );
});
