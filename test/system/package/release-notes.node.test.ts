// The first step of the release workflow.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, obstaclesTo, releaseNotes } from "../../../scripts/release-notes.ts";
import { read } from "../docs/files.ts";

const home = "https://forge.example/team/proconsul";
const ready: Candidate = {
  tag: "v1.2.3",
  home,
  manifest: { version: "1.2.3", repository: { url: `git+${home}.git` } },
  changelog: [
    "# Changelog",
    "## 1.2.30 (2027-02-01)\n\nLater.",
    "## 1.2.3 (2027-01-01)\n\n### New\n\n[A page](docs/a.md#b), and [a site](https://site.example).",
    "## 1.2.2 (2026-12-01)\n\nEarlier.",
  ].join("\n\n"),
  variables: { DEBFULLNAME: "Team", DEBEMAIL: "team@forge.example" },
};

test("a release's notes are its entry of the changelog, with links to the tag", () => {
  assert.deepEqual(obstaclesTo(ready), []);
  assert.equal(
    releaseNotes(ready),
    `### New\n\n[A page](${home}/blob/v1.2.3/docs/a.md#b), and [a site](https://site.example).`,
  );
});

for (const [what, change, message] of [
  ["another version's tag", { tag: "v1.2.4" }, /tag is v1.2.4, but package.json says 1.2.3/],
  ["a development version", { tag: "v1.2.3-dev", manifest: { version: "1.2.3-dev" } }, /without a suffix/],
  ["an entry without a date", { changelog: "## 1.2.3\n\nNew." }, /CHANGELOG/],
  ["an empty entry", { changelog: "## 1.2.3 (2027-01-01)\n\n## 1.2.2 (2026-12-01)\n\nEarlier." }, /CHANGELOG/],
  ["a package without a repository", { manifest: { version: "1.2.3" } }, /npm pkg set repository.url=git\+https:/],
  ["a fork", { home: `${home}-fork` }, /proconsul-fork\.git/],
  ["a Debian package without a maintainer", { variables: { DEBEMAIL: "" } }, /DEBFULLNAME.*\n.*DEBEMAIL/],
] as const)
  test(`a release is refused for ${what}`, () =>
    assert.match(obstaclesTo({ ...ready, ...change }).join("\n"), message));

test("the changelog gives notes for every released version", () => {
  const { version: current } = JSON.parse(read("package.json"));
  const versions = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", current];
  for (const version of versions.filter((each) => !each.endsWith("-dev")))
    assert.notEqual(releaseNotes({ ...ready, manifest: { version }, changelog: read("CHANGELOG.md") }), "", version);
});
