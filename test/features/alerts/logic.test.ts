// The pure parts of alerts: the machine, the findings, the queue and the formats.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";
import { CatalogBuilder } from "../../../src/causes/catalog.ts";
import { problemsOf } from "../../../src/causes/problems.ts";
import type { ReceiverConfig } from "../../../src/config/alerts.ts";
import { CatalogFindings } from "../../../src/features/alerts/logic/catalog-findings.ts";
import { type AlertFinding, plain } from "../../../src/features/alerts/logic/finding.ts";
import { postOf } from "../../../src/features/alerts/logic/formats.ts";
import { AlertMachine, SUBJECTS_MAX } from "../../../src/features/alerts/logic/machine.ts";
import { checkCommand } from "../../../src/state/commands/form.ts";
import { StateStore } from "../../../src/state/store.ts";
import type { AlertMessage } from "../../../src/state/tables/alert-messages.ts";
import { finish } from "../../../src/util/interruptible-work.ts";
import { ALERT, ALERT_COMMANDS, MESSAGE } from "../../state/alert-fixtures.ts";
import { check, deregister, Log, random, register, service } from "../../state/fixtures.ts";
import { SECRET } from "./support.ts";

const TIMING = { afterMs: 30, clearAfterMs: 60, receivers: ["ops"] };
const KEY = "service/web";
const OPS: ReceiverConfig = {
  name: "ops",
  format: "webhook",
  severity: "warning",
  services: [],
  includeOutput: false,
  url: "https://example.com/in",
  secret: "",
};
const FROM = { datacenter: "dc1", pageUrl: "", wallMs: 1_900_000_040_000 };

const finding = (severity: "warning" | "critical" | "outage"): AlertFinding => ({
  ...ALERT,
  wanted: new Map([["ops", severity]]),
});
const find = (machine: AlertMachine, nowMs: number, found: AlertFinding | "held" | null) =>
  machine.step(nowMs, { type: "found", found: [[KEY, found]] });
const told = (machine: AlertMachine, nowMs: number): string[] =>
  machine
    .step(nowMs, { type: "timeout" })
    .flatMap((effect) => (effect.type === "record" ? effect.decisions.map(({ tell }) => [...tell].join()) : []));

test("the machine waits, writes once at a time, and tries again after a failed write", () => {
  const machine = new AlertMachine(TIMING, []);
  find(machine, 0, finding("critical"));
  find(machine, 20, finding("outage"));
  assert.deepEqual([machine.deadline, told(machine, 29), told(machine, 30)], [30, [], ["ops,outage"]]);
  assert.deepEqual([machine.deadline, told(machine, 31)], [null, []]);
  machine.step(40, { type: "recorded", isOk: false });
  assert.deepEqual([machine.deadline, told(machine, 5040)], [5040, ["ops,outage"]]);
});

test("a problem that ends while its alert is written still closes it", () => {
  const machine = new AlertMachine(TIMING, []);
  find(machine, 0, finding("critical"));
  told(machine, 30);
  find(machine, 31, null);
  machine.step(32, { type: "stored", alerts: [[KEY, ALERT]] });
  machine.step(32, { type: "recorded", isOk: true });
  assert.deepEqual([machine.deadline, told(machine, 92)], [92, ["ops,"]]);
  machine.step(93, { type: "stored", alerts: [[KEY, null]] });
  machine.step(93, { type: "recorded", isOk: true });
  assert.deepEqual([machine.deadline, machine.subjects.size], [null, 0]);
});

test("saved clocks continue, but decide nothing before their subject has been looked at", () => {
  const [saved] = find(new AlertMachine(TIMING, [ALERT]), 5, null);
  assert.ok(saved?.type === "clock");
  const woken = () =>
    new AlertMachine(
      TIMING,
      [ALERT],
      [
        [saved.name, saved.sinceMs!],
        ["heartbeat", 1],
      ],
    );
  assert.deepEqual([woken().deadline, told(woken(), 1000)], [null, []]);
  for (const [found, deadline] of [
    [null, 65],
    ["held", null],
    [finding("critical"), null],
  ] as const) {
    const machine = woken();
    find(machine, 50, found);
    assert.equal(machine.deadline, deadline);
  }
});

test("the machine follows a limited number of subjects, and writes them in small parts", () => {
  const machine = new AlertMachine(TIMING, []);
  const found = Array.from({ length: SUBJECTS_MAX + 10 }, (_, at) => [`node/${at}`, finding("critical")] as const);
  machine.step(0, { type: "found", found });
  assert.deepEqual([machine.subjects.size, told(machine, 30).length], [SUBJECTS_MAX, 100]);
});

test("after random writes, the findings are the page's problems", () => {
  let outages = 0;
  for (let seed = 1; seed <= 10; seed++) {
    const log = new Log();
    const next = random(seed);
    const findings = new CatalogFindings(log.store);
    let found = new Map<string, string>();
    for (let step = 0; step < 100; step++) {
      const node = `n${next(4)}`;
      const name = `s${next(3)}`;
      const Status = (["passing", "passing", "warning", "critical"] as const)[next(4)];
      const own =
        next(8) === 0
          ? check(`_service_maintenance:${name}`, { ServiceID: name, Status: "critical" })
          : check(`c-${name}`, { ServiceID: name, Status });
      const commands = [
        register(node, { service: service(name), checks: [own] }),
        register(node, { service: service(name) }),
        register(node, { checks: [check("ping", { Status })] }),
        next(2) === 0 ? deregister(node) : { ...deregister(node), serviceId: name },
      ];
      if (findings.note(log.apply(commands[next(4)]!).changes)) {
        const now = (found = new Map());
        finish(
          findings.find([OPS], ([key, each]) => void (each && each !== "held" && now.set(key, each.problem!.summary))),
        );
      }
      const builder = new CatalogBuilder();
      for (const table of ["nodes", "services", "checks"] as const)
        for (const [, row] of log.store.rowsOf(table)) builder.change(undefined, row as never);
      const problems = problemsOf(builder.read(), () => undefined).filter(({ status }) => status !== "maintenance");
      const shown = problems
        .toReversed()
        .map((each) => [`${each.view.slice(0, -1)}/${each.name}`, each.summary] as const);
      assert.deepEqual(found, new Map(shown), `seed ${seed}, step ${step}`);
      outages += problems.filter(({ isOutage }) => isOutage).length;
    }
  }
  assert.ok(outages > 100);
});

test("a full queue drops its oldest messages and counts them, and a snapshot keeps the rest", () => {
  const log = new Log();
  assert.throws(() => checkCommand(ALERT_COMMANDS["alert.record"], 2), /upgrade all/);
  log.value({ type: "level.set", level: 3 });
  const numbered = (from: number, length: number) =>
    Array.from({ length }, (_, at) => ({ ...MESSAGE, ID: `m${from + at}` }));
  assert.equal(log.value({ type: "alert.record", alerts: [ALERT], messages: numbered(1, 1002) }), 2);
  assert.equal(log.value({ type: "alert.record", alerts: [], messages: numbered(1003, 3) }), 3);
  const store = StateStore.restore(log.store.snapshot().records());
  const queue = store.alertMessages("ops");
  assert.deepEqual([queue.length, queue[0]!.ID, queue[0]!.Dropped, store.hash()], [1000, "m6", 5, log.store.hash()]);
  assert.match(store.alerts()[0]!.Told[0]!.Error, /dropped/);
  const sent = { ...ALERT_COMMANDS["alert.sent"], outcome: "delivered", through: "m7" } as const;
  assert.deepEqual([log.value(sent), log.value(sent), log.store.alertMessages("ops")[0]!.ID], [true, false, "m8"]);
  assert.equal(JSON.parse(postOf(OPS, queue, 5, FROM).body).data.dropped, 5);
  assert.match(postOf({ ...OPS, format: "slack" }, queue, 5, FROM).body, /5 earlier messages could not be delivered/);
});

test("a webhook is signed over its ID, its time and its body", () => {
  const { headers, body } = postOf({ ...OPS, secret: SECRET }, [{ ...MESSAGE, Summary: "“é”" }], 0, FROM);
  const signature = createHmac("sha256", Buffer.from(SECRET.slice(6), "base64")).update(`msg_m1.1900000040.${body}`);
  assert.deepEqual(Object.fromEntries(headers), {
    "Content-Type": "application/json",
    "webhook-id": "msg_m1",
    "webhook-timestamp": "1900000040",
    "webhook-signature": `v1,${signature.digest("base64")}`,
  });
});

test("a chat message escapes mentions and links, and puts outages first", () => {
  const Name = "<!channel> @here & a/b|c\ud800";
  const messages: AlertMessage[] = [
    { ...MESSAGE, Alert: "a", Event: "closed", Summary: "closed" },
    { ...MESSAGE, Alert: "b", Name, Summary: plain(`${Name}\n\u202e!`), Output: "hidden" },
    { ...MESSAGE, Alert: "c", Kind: "datacenter", Severity: "outage", Summary: "outage" },
  ];
  const { body } = postOf({ ...OPS, format: "slack" }, messages, 0, { ...FROM, pageUrl: "https://c/ui/" });
  assert.deepEqual(JSON.parse(body).text.split("\n"), [
    "dc1: outage <https://c/ui/dc1/cluster|Details>",
    "dc1: &lt;!channel&gt; @\u200bhere &amp; a/b|c ! <https://c/ui/dc1/services?name=%3C!channel%3E%20%40here%20%26%20a%2Fb%7Cc|Details>",
    "dc1: closed <https://c/ui/dc1/services/Web|Details>",
  ]);
  assert.equal(plain("x".repeat(10_000)).length, 600);
});

test("Alertmanager's alert with the old severity ends when another begins, and never before its start", () => {
  const manager = (url: string, message: Partial<AlertMessage>) =>
    postOf({ ...OPS, format: "alertmanager", url }, [{ ...MESSAGE, ...message }], 0, FROM);
  for (const url of ["http://am:9093", "http://am:9093/", "http://am:9093/api/v2/alerts"])
    assert.equal(manager(url, {}).url, "http://am:9093/api/v2/alerts");
  assert.equal(manager("http://am/below?a=/", {}).url, "http://am/below/api/v2/alerts?a=/");
  const [old, next] = JSON.parse(manager("http://am", { Event: "raised", Was: "warning", Time: 0 }).body);
  const labels = { alertname: "ProconsulService", datacenter: "dc1", service: "Web" };
  assert.deepEqual([old.labels, old.endsAt], [{ ...labels, severity: "warning" }, old.startsAt]);
  assert.deepEqual([next.labels, next.endsAt], [{ ...labels, severity: "critical" }, undefined]);
});
