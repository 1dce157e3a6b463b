import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { exposureOf } from "../../src/config/exposed-ports.ts";
import { cannotJoinAdvice, refusalAdvice } from "../../src/config/start-hints-and-warnings.ts";
import { build, built } from "./build.ts";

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
const loopback = '-bind 127.0.0.1 (keeps other machines out; for a datacenter of several, use "proconsul init")';
const first = "-bootstrap-expect=1 (the number of servers to begin with; -retry-join <address> to join others)";
const refused: readonly [string, string[]][] = [
  [
    "",
    [
      "To try it out, type: proconsul agent -dev (which keeps nothing)",
      "For one server on this machine alone: proconsul agent -server -bootstrap-expect=1 -bind 127.0.0.1 -data-dir ./data",
      "For a secure datacenter that other machines can join: proconsul init",
    ],
  ],
  ["-server -data-dir=./d", [`Add ${loopback} and ${first}`]],
  ["-server -bootstrap-expect=1", [`Add ${dataDir} and ${loopback}`]],
  ["-server -bootstrap -data-dir=./d", [`Add ${loopback}`]],
  ["-server -bootstrap-expect=3 -data-dir=./d", [`Add ${bind}`]],
  ["-server -data-dir=./d -retry-join=10.0.0.9", [`Add ${bind}`]],
  ["-server -bootstrap-expect=1 -bind=10.0.0.5", [`Add ${dataDir}`]],
  ["-bootstrap-expect=1 -data-dir=./d -bind=10.0.0.5", ["Add -server (only servers can bootstrap a datacenter)"]],
  ["-http-port=9500 -bind=10.0.0.5", [`Add ${dataDir}`, "Or, to try it out, add -dev (which keeps nothing)"]],
  ["-data-dir=./d -bind=nonsense", []],
];

for (const [line, wanted] of refused)
  test(`\`agent ${line}\` gets the right advice at start-up`, () =>
    assert.deepEqual(advice(...line.split(" ").filter(Boolean)), wanted));

test("the command suggested after a failed start is valid, and opens no port to other machines", () => {
  const [, command = ""] = advice();
  const config = built({ flags: command.split(" agent ")[1]?.split(" ") ?? [], interfaces });
  assert.ok(config.server);
  assert.deepEqual(exposureOf(config, false), { API: [], Agents: [] });
});

test("an agent with no join address and no bootstrap setting gets a startup hint", () => {
  const told = (line: string): string | null =>
    cannotJoinAdvice(built({ flags: `-data-dir=./d -bind=127.0.0.1 ${line}`.trim().split(" ") }));
  assert.match(
    told("") ?? "",
    /^This client knows no server.+-retry-join <.+"proconsul init".+-server -bootstrap-expect=1 -bind 127.0.0.1$/,
  );
  assert.match(told("") ?? "", /keeps its data, add -dev\./);
  assert.match(
    told("-server") ?? "",
    /^This server waits for others.+-retry-join <.+"proconsul init".+-bootstrap-expect=1 -bind 127.0.0.1$/,
  );
  for (const line of ["-server -bootstrap-expect=1", "-server -bootstrap", "-server -bootstrap-expect=3", "-dev"])
    assert.equal(told(line), null, line);
  for (const line of ["-retry-join=10.0.0.9", "-server -retry-join=10.0.0.9"]) assert.equal(told(line), null, line);
});
