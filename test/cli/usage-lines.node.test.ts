// Every command line that the help or the manual shows gets past the parser of flags and operands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCommand } from "../../src/cli/command-table.ts";
import type { CliCommand } from "../../src/cli/command.ts";
import { ignoredOperands } from "../../src/cli/operand-count.ts";
import { parseWords } from "../../src/cli/run.ts";
import { utf8 } from "../../src/util/bytes.ts";
import { commandTable, runCli } from "../support/commands.ts";
import { captures, pages, read } from "../system/docs/files.ts";
import { FakeIo, run } from "./fake-io.ts";

const listed = commandTable.filter(({ hidden }) => !hidden);

/**
 * Returns what the parser has against a command line, or null. Only `agent` checks its own words, and starts nothing.
 */
async function complaint(words: readonly string[]): Promise<string | null> {
  const command = findCommand(commandTable, words);
  if (command?.run === undefined || command.raw) {
    const { code, err } = await run(words);
    return code === 0 ? null : err;
  }
  const parsed = parseWords(command, words.slice(command.name.split(" ").length));
  return "fault" in parsed ? parsed.fault : "flags" in parsed ? ignoredOperands(command, parsed.flags.args) : null;
}

/** All forms of a usage line: each optional part with and without, each choice, and lists of up to four. */
function formsOf(usage: string): string[][] {
  let forms: string[][] = [[]];
  for (const part of usage.match(/\[[^\]]*\]|\S+/g) ?? []) {
    if (part === "[options]") continue;
    const isOptional = part.startsWith("[");
    const choices = (isOptional ? part.slice(1, -1) : part).split("|").flatMap((choice) => {
      const words = choice.replace("...", "").split(" ").filter(Boolean);
      return choice.includes("...") ? [0, 1, 2, 3].map((more) => [...words, ...Array(more).fill("MORE")]) : [words];
    });
    forms = forms.flatMap((form) => [...(isOptional ? [[]] : []), ...choices].map((choice) => [...form, ...choice]));
  }
  return forms;
}

/** Splits like a shell, up to the end of the command. A substitution or a `<placeholder>` stays within its word. */
function wordsOf(line: string): string[] {
  const words: string[] = [];
  const word = /\s*((?:'[^']*'|"(?:\$\([^)]*\)|\\.|[^"\\])*"|\$\([^)]*\)|<[a-z][^<>]*>|\\.|[^\s'"\\|&;<>()`])+)/y;
  const text = line
    .replaceAll("\\\n", " ")
    .replaceAll("\\|", "|")
    .replace(/\s\d>.*/s, "");
  for (let found; (found = word.exec(text)) && !found[1]!.startsWith("#");)
    words.push(found[1]!.replaceAll(/'([^']*)'|"((?:\\.|[^"\\])*)"/g, "$1$2"));
  return words;
}

const LINE = /(?:^ *|[`(=]|[$|;&] |npx |sudo )proconsul ((?:[a-z]|--?[a-z])(?:\\\n|'[^'`]*'|[^\n`])*)/gm;

async function complaintsAbout(texts: readonly (readonly [source: string, text: string])[]): Promise<string[]> {
  const found: string[] = [];
  for (const [source, text] of texts)
    for (const line of captures(text, LINE)) {
      // The reference repeats the usage lines.
      if (line.includes("[options]")) continue;
      // An ellipsis stands for words that were left out.
      const words = wordsOf(line).filter((word) => word !== "…" && word !== "...");
      if (findCommand(commandTable, words)?.name === words.join(" ")) continue;
      const said = await complaint(words);
      if (said !== null) found.push(`${source}: ${line}: ${said.split("\n")[0]}`);
    }
  return found;
}

test("every form of every usage line is accepted", async () => {
  assert.equal(formsOf("[options] A [-|B...]").length, 6);
  for (const { name } of listed.filter((command) => command.run !== undefined)) {
    const [usage] = captures((await run(`${name} -h`)).out, new RegExp(`^Usage: proconsul ${name}(.*)`, "g"));
    for (const form of formsOf(usage!)) {
      const words = [...name.split(" "), ...form];
      assert.equal(await complaint(words), null, words.join(" "));
      // The command itself runs too. Its agent refuses everything, and what waits is interrupted.
      const io = new FakeIo(words, () => ({ status: 403, body: "Permission denied" }));
      const interrupts = setInterval(() => io.signal("SIGINT"), 5);
      await runCli(io).finally(() => clearInterval(interrupts));
      assert.doesNotMatch(io.err, /too many|unexpected.*argument/i, words.join(" "));
    }
  }
});

test("every example in the help is accepted", async () => {
  const helps = listed.map(({ name, help = "" }: CliCommand) => [name, help] as const);
  assert.deepEqual(await complaintsAbout(helps), []);
});

test("every command line in the manual is accepted", async () => {
  const texts = [...pages, "examples/shop/README.md", "examples/private-network/README.md"].map(
    (page) => [page, read(page)] as const,
  );
  assert.ok(texts.flatMap(([, text]) => captures(text, LINE)).length > 300);
  assert.deepEqual(await complaintsAbout(texts), []);
  const wrong = "`proconsul kv get a b` `proconsul members -nothing` `proconsul agent -dev extra` `proconsul kv take`";
  assert.equal((await complaintsAbout([["", wrong]])).length, 4);
});

test("a list of operands is used in full", async () => {
  const names = ["a", "b", "c"];
  const registered = await run(
    "services register a.hcl b.hcl c.hcl",
    { "PUT /v1/agent/service/register": "" },
    (io) => {
      for (const name of names) io.files.set(`${name}.hcl`, utf8(`service { name = "${name}" }`));
    },
  );
  assert.equal(registered.out, names.map((name) => `Registered service: ${name}\n`).join(""));
  const { out } = await run("xds bootstrap -envoy -grpc-addr=127.0.0.1:8502 api db", () => ({ body: "{}" }));
  const clusters = JSON.parse(out).static_resources.clusters.map(({ name }: { name: string }) => name);
  assert.deepEqual(
    clusters.filter((name: string) => ["api", "db"].includes(name)),
    ["api", "db"],
  );
});

test("a help flag before a command shows that command's help, and runs nothing", async () => {
  for (const { name } of listed) {
    const { out } = await run(`${name} -h`);
    assert.ok(out.startsWith(`Usage: proconsul ${name} `), name);
    for (const line of [`--help ${name}`, `-h ${name}`, `-help -h ${name} x -- y`]) {
      const ran = await run(line);
      assert.deepEqual([ran.code, ran.out, ran.lines, ran.io.agentRuns], [0, out, [], []], line);
    }
  }
  assert.equal((await run("--help nothing")).code, 127);
  assert.equal((await run("-h -v")).out, (await run("-v")).out);
});
