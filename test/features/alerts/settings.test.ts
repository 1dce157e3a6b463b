// The `alerts` block with bad input, and the commands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../cli/fake-io.ts";
import { startTestAgent } from "../../support/agent.ts";
import { HOOK, SECRET } from "./support.ts";

const validate = (alerts: object, files: Record<string, string> = {}, server = true) =>
  run("validate -quiet a.json", {}, (io) => {
    const all = { "a.json": JSON.stringify({ server, data_dir: "x", alerts }), ...files };
    for (const [name, text] of Object.entries(all)) io.files.set(name, new TextEncoder().encode(text));
  });
const one = (fields: object) => ({ receivers: [{ ...HOOK, ...fields }] });

const BAD: [object, RegExp][] = [
  [one({ format: "mail" }), /receivers\[0\]\.format must be one of webhook, slack, alertmanager, not "mail"/],
  [one({ severity: "high" }), /receivers\[0\]\.severity must be one of/],
  ...[
    "hidden-path",
    "ftp://a/hidden-path",
    "https://a:99999/hidden-path",
    "https://a b/hidden-path",
    "https:///hidden-path",
  ].map((url): [object, RegExp] => [one({ url }), /receivers\[0\]\.url must be a URL/]),
  [one({ url: 5 }), /receivers\[0\]\.url must be a string/],
  [{ receivers: [{ name: "a" }] }, /receivers\[0\] needs url or url_file/],
  [one({ url_file: "url" }), /url and alerts\.receivers\[0\]\.url_file are both set/],
  [one({ url: "", url_file: "./missing" }), /receivers\[0\]\.url_file: .*missing/],
  [one({ url: "", url_file: "bad" }), /receivers\[0\]\.url_file: "bad" must contain a URL/],
  [one({ secret_file: "bad" }), /receivers\[0\]\.secret_file: "bad" must contain at least 24 bytes/],
  [one({ secret: "hidden-path" }), /receivers\[0\]\.secret must be at least 24 bytes/],
  [one({ secret: SECRET, format: "slack" }), /secret works only with the format webhook/],
  [one({ name: "a b" }), /receivers\[0\]\.name must have/],
  [one({ services: "web" }), /receivers\[0\]\.services must be a list/],
  [one({ include_output: "yes" }), /include_output must be true or false/],
  [one({ channel: "x" }), /receivers\[0\] has the unknown key "channel"/],
  [{ receivers: [HOOK, HOOK] }, /receivers\[1\]\.name "hook" is used twice/],
  [{ receivers: Array.from({ length: 21 }, (_, at) => ({ ...HOOK, name: `r${at}` })) }, /at most 20/],
  [{ after: "-1s" }, /alerts\.after: /],
  [{ clear_after: "soon" }, /alerts\.clear_after: invalid duration/],
  [{ page_url: "consul.example.com" }, /alerts\.page_url must be/],
  [{ heartbeat_url: "hidden-path" }, /alerts\.heartbeat_url must be a URL/],
  [{ heartbeat_url_file: "missing" }, /alerts\.heartbeat_url_file: /],
];

test("validate names the field of each mistake, and shows no secret", async () => {
  for (const [block, error] of BAD) {
    const { code, err } = await validate(block, { bad: "hidden-path" });
    assert.match(`${code} ${err}`, new RegExp(`^1 .*${error.source}`, "s"));
    assert.doesNotMatch(err, /hidden-path/);
  }
});

test("files may end in a line break, and a client agent reads none", async () => {
  const block = one({ url: "", url_file: "url", secret_file: "secret" });
  assert.equal((await validate(block, { url: "http://[::1]:80/a?b\n", secret: `${SECRET}\r\n` })).err, "");
  assert.equal((await validate(block, {}, false)).err, "");
});

test("a platform without files refuses to start with one, and says what to set", () =>
  assert.rejects(
    startTestAgent({ settings: { alerts: one({ secret_file: "secret" }) } }),
    /secret_file: this platform has no files, so set alerts\.receivers\[0\]\.secret instead/,
  ));

test("alerts list shows deliveries, and says why nothing is sent", async () => {
  const Deliveries = [
    { Receiver: "ops", State: "delivered", LastError: "" },
    { Receiver: "shop", State: "failed", LastError: "it answered 404" },
  ];
  const alert = {
    Kind: "service",
    Name: "w\u001b",
    Severity: "critical",
    Summary: "It fails.",
    Since: new Date(1_700_000_000_000 - 240_000).toISOString(),
    Deliveries,
  };
  const Receivers = [{ Name: "shop", LastError: "it answered 404", Pending: 1 }];
  const json = { State: "blocked", Reason: "A server is old.", Alerts: [alert], More: 2, Receivers };
  const { code, out, err } = await run("alerts list", { "GET /v1/alerts": JSON.stringify(json) });
  assert.match(out, /\n4 min ago +critical +service w\S+ +It fails\. +ops, shop \(failed: it answered 404\)\n$/);
  assert.ok(!out.includes("\u001b"));
  assert.deepEqual(
    [code, ...err.trim().split("\n")],
    [
      2,
      "Alerts are blocked. A server is old.",
      "2 more alerts are not shown.",
      "The last delivery to shop failed: it answered 404. 1 message is waiting.",
    ],
  );
});

test("alerts test fails if the receiver does", async () => {
  const tested = (json: object) => run("alerts test ops", { "PUT /v1/alerts/test/ops": JSON.stringify(json) });
  assert.equal((await tested({ Delivered: true, Status: 200, DurationMs: 84 })).out, "ops answered 200 in 84 ms.\n");
  const { code, err } = await tested({ Delivered: false, Error: "it answered 500" });
  assert.deepEqual([code, err], [1, "The test message did not reach ops: it answered 500\n"]);
});
