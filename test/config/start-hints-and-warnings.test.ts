import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { cannotJoinAdvice, refusalAdvice } from "../../src/config/start-hints-and-warnings.ts";
import { build, built, errorsOf } from "./build.ts";

const interfaces = ["docker0 172.17.0.1", "eth0 10.0.0.5"].map((each) => {
  const [name = "", address = ""] = each.split(" ");
  return { name, address, prefixBits: 16, loopback: false, defaultRoute: name === "eth0" };
});
const advice = (...words: string[]): string[] => {
  const flags = parseAgentFlags(words);
  assert.ok(!("error" in flags));
  const result = build({ flags: words, interfaces });
  return refusalAdvice("errors" in result ? result : { errors: [] }, flags, interfaces);
};

const dataDir = "-data-dir ./data (where the agent keeps its state)";
const bind = "-bind 10.0.0.5 (the address at which other agents reach this one)";
const first = "-bootstrap-expect=1 (the number of servers to begin with; -retry-join <address> to join others)";
const refused: readonly [string, string[]][] = [
  [
    "",
    [
      "To try it out, type: proconsul agent -dev (which keeps nothing)",
      "For a first server that keeps its state: proconsul agent -server -bootstrap-expect=1 -data-dir ./data -bind 10.0.0.5",
    ],
  ],
  ["-server -data-dir=./d", [`Add ${bind} and ${first}`]],
  ["-server -data-dir=./d -retry-join=10.0.0.9", [`Add ${bind}`]],
  ["-server -bootstrap-expect=1 -bind=10.0.0.5", [`Add ${dataDir}`]],
  ["-bootstrap-expect=1 -data-dir=./d -bind=10.0.0.5", ["Add -server (only servers can bootstrap a datacenter)"]],
  ["-http-port=9500 -bind=10.0.0.5", [`Add ${dataDir}`, "Or, to try it out, add -dev (which keeps nothing)"]],
  ["-data-dir=./d -bind=nonsense", []],
];

for (const [line, wanted] of refused)
  test(`\`agent ${line}\` gets the right advice at start-up`, () =>
    assert.deepEqual(advice(...line.split(" ").filter(Boolean)), wanted));

test("the command suggested after a failed start is itself valid", () => {
  const [, command = ""] = advice();
  assert.deepEqual(errorsOf({ flags: command.split(" agent ")[1]?.split(" ") ?? [], interfaces }), []);
});

test("an agent with no join address and no bootstrap setting gets a startup hint", () => {
  const told = (line: string): string | null =>
    cannotJoinAdvice(built({ flags: `-data-dir=./d -bind=127.0.0.1 ${line}`.trim().split(" ") }));
  assert.match(told("") ?? "", /^This client knows no server.+-retry-join <.+-server -bootstrap-expect=1$/);
  assert.match(told("") ?? "", /keeps its data, add -dev\./);
  assert.match(told("-server") ?? "", /^This server waits for others.+-bootstrap-expect=1.+-retry-join </);
  for (const line of ["-server -bootstrap-expect=1", "-server -bootstrap", "-server -bootstrap-expect=3", "-dev"])
    assert.equal(told(line), null, line);
  for (const line of ["-retry-join=10.0.0.9", "-server -retry-join=10.0.0.9"]) assert.equal(told(line), null, line);
});
