// Checks that the links, messages, commands and files named in the manual exist. test/system/package runs its examples.
// Runner: first
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { flagsOf } from "../../../src/cli/help.ts";
import { agentFlagSpecs } from "../../../src/config/agent-flags.ts";
import { anchorsOf, captures, pages, read, root, source } from "./files.ts";
import { commandTable } from "../../support/commands.ts";

/** Asserts that `pattern` occurs in the manual, and that every occurrence is valid. */
function assertAll(pattern: RegExp, isValid: (text: string, page: string) => boolean): void {
  const found = pages.flatMap((page) => captures(read(page), pattern).map((text) => ({ page, text })));
  assert.ok(found.length > 0);
  assert.deepEqual(
    found.filter(({ page, text }) => !isValid(text, page)).map(({ page, text }) => `${page}: ${text}`),
    [],
  );
}

test("manual: links lead to existing files and headings", () => {
  assertAll(/\]\((?!https?:)([^)\s]+)\)/g, (link, page) => {
    const [file, anchor] = link.split("#");
    const target = file ? join(dirname(page), file) : page;
    return existsSync(join(root, target)) && (anchor === undefined || anchorsOf(target).includes(anchor));
  });
});

test("manual: the README is short, and every page is two clicks from it", () => {
  const readme = read("README.md");
  const index = "docs/README.md";
  assert.ok(readme.split("\n").length <= 150);
  assert.ok(readme.includes(`](${index})`));
  const listed = [index, ...captures(read(index), /\]\(([^)#]+)\)/g).map((link) => join("docs", link))];
  assert.deepEqual(
    pages.filter((page) => page.startsWith("docs/") && !listed.includes(page)),
    [],
  );
});

test("manual: no page installs the package by its bare name, which a stranger could own", () => {
  const isBare = (words: string): boolean => /(?:^| )(?:npm:)?proconsul(?:@\S+)?(?: |$)/.test(words);
  assert.ok(isBare("-g hono proconsul@latest"));
  assertAll(/\b(?:npm|pnpm|yarn|bun|deno) (?:i|install|add|dlx) ([^\n`#&;|]*)/g, (words) => !isBare(words));
});

test("manual: the page on Cloudflare shows every class and migration tag of wrangler.toml", () => {
  const names = captures(read("wrangler.toml"), /^(?:class_name|tag) = (".*")$/gm);
  assert.ok(names.length > 0);
  assert.deepEqual(
    names.filter((name) => !read("docs/operating/cloudflare.md").includes(name)),
    [],
  );
});

test("every message quoted on the manual's troubleshooting page exists in the source", () => {
  const cells = captures(read("docs/operating/troubleshooting.md"), /^\| (`.*?) \|/gm);
  const messages = cells.flatMap((cell) => captures(cell, /`(.*?)`/g));
  assert.ok(messages.length > 30);
  const pattern = (message: string): RegExp =>
    new RegExp(message.replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&").replaceAll(/ ?… ?/g, ".+"));
  assert.deepEqual(
    messages.filter((message) => !pattern(message).test(source)),
    [],
  );
});

test("the commands and options that the manual names exist", () => {
  const longestFirst = commandTable.toSorted((a, b) => b.name.length - a.name.length);
  assertAll(/(?:^ *|[`(=]|\$ |npx )proconsul ([a-z](?:\\\n|[^\n`|#)&;])*)/gm, (line) => {
    const command = longestFirst.find(({ name }) => `${line} `.startsWith(`${name} `));
    if (command === undefined || command.hidden) return false;
    if (command.run === undefined && /^ [a-z]/.test(line.slice(command.name.length))) return false;
    const flags = command.name === "agent" ? agentFlagSpecs : flagsOf(command);
    // What follows "--" belongs to another program.
    const [own] = line.split(" -- ");
    return captures(own!, / -([a-z][\w-]*)/g).every((flag) => flag === "h" || flags.some(({ name }) => name === flag));
  });
});

test("the benchmarks, tests and npm scripts that the manual names exist", () => {
  assertAll(/[ `]((?:bench|test|scripts|examples)\/[\w./-]+\.ts)\b/g, (path) => existsSync(join(root, path)));
  const { scripts } = JSON.parse(read("package.json")) as { scripts: object };
  assertAll(/npm run (?:-s )?([\w:]+)/g, (name) => name in scripts);
});

test("the manual and the help write -bind 127.0.0.1 with a space, because PowerShell splits the other form at the dot", () => {
  const split = /(?<!^ExecStart=.*)[ `"(](-[a-z][\w-]*=[^\s`"'$]*\.[\w/])/gm;
  assert.equal(captures("agent -bind=127.0.0.1 -data-dir=./data -node=a.", split).length, 2);
  const manual = pages.filter((page) => page !== "CHANGELOG.md").map(read);
  const texts = [...manual, ...commandTable.map(({ help = "" }) => help)];
  assert.deepEqual(captures(texts.join("\n"), split), []);
});
