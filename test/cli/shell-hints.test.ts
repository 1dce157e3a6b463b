import assert from "node:assert/strict";
import { test } from "node:test";
import { helpFor, hintLines } from "../../src/cli/shell-hints.ts";

const WINDOWS = { OS: "Windows_NT" };
const HINTS: [string, ...string[]][] = [
  ["cd -- '..\\dc'", "cd ..\\dc"],
  ["cd -- 'D:/my dc'", 'pushd "D:\\my dc"'],
  ["cd -- '-a[1]'", 'In PowerShell: cd -LiteralPath ".\\-a[1]"', 'In cmd: cd ".\\-a[1]"'],
  ["proconsul agent -config-dir='C:\\Jo'\\''s.d' -ui=false", 'proconsul agent -config-dir "C:\\Jo\'s.d" -ui=false'],
  ["proconsul agent -bind=10.0.0.1 -node=<its name>", "proconsul agent -bind 10.0.0.1 -node <its name>"],
  ["proconsul kv put a @file", 'proconsul kv put a "@file"'],
  ["proconsul lock-out '$a%b’'", "In PowerShell: proconsul lock-out '$a%b’’'", 'In cmd: proconsul lock-out "$a"^%"b’"'],
  ["export A='C:\\R&D' B=1", 'In PowerShell: $env:A = "C:\\R&D"; $env:B = "1"', "In cmd: set A=C:\\R^&D&& set B=1"],
  ["systemctl restart proconsul", "In sh: systemctl restart proconsul"],
  ["export A=$(proconsul keygen)", "In sh: export A=$(proconsul keygen)"],
];

for (const [command, ...lines] of HINTS)
  test(`the hint \`${command}\` is rewritten only for Windows' own shells`, () => {
    assert.deepEqual(hintLines(WINDOWS, command), lines);
    for (const env of [{}, { ...WINDOWS, MSYSTEM: "MINGW64" }]) assert.deepEqual(hintLines(env, command), [command]);
  });

test("the examples in a command's help fit Windows' shells", () => {
  const help = "It's so:\n\n    $ proconsul kv put \\\n      a 'b c'\n";
  assert.equal(helpFor({}, help), help);
  assert.equal(helpFor(WINDOWS, help), 'It\'s so:\n\n    $ proconsul kv put a "b c"\n');
});
