import assert from "node:assert/strict";
import { test } from "node:test";
import { formatJson, formatText } from "../../../src/agent/telemetry/logger.ts";

test("untrusted names cannot inject new lines or terminal escapes into the log", () => {
  const fields = { service: "a\u001b[2Jb", check: "c d\u009b2J" };
  const line = formatText({ type: "log", level: "info", module: "agent", message: "x\r\ny\u0007", fields }, 0);
  assert.equal(
    line,
    String.raw`1970-01-01T00:00:00.000Z [INFO]  agent: x\r\ny\x07: service=a\x1b[2Jb check="c d\x9b2J"`,
  );
});

test("no text reorders a line of the log", () => {
  const event = {
    type: "log",
    level: "info",
    module: "agent",
    message: "a\u202eb",
    fields: { key: "\u2066" },
  } as const;
  assert.match(formatText(event, 0), /a\\u202eb: key=\\u2066$/);
  assert.doesNotMatch(formatJson(event, 0), /[^ -~]/);
  assert.equal(JSON.parse(formatJson(event, 0))["@message"], event.message);
});
