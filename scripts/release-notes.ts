// Checks that the checkout can be released under a tag, and prints that version's part of the changelog.
//
//   node scripts/release-notes.ts v0.3.0 REPOSITORY_URL
import { readFileSync } from "node:fs";

/** What a release is made from. */
export interface Candidate {
  readonly tag: string;
  /** The repository's web address. */
  readonly home: string;
  readonly manifest: { version: string; repository?: string | { url?: string } };
  readonly changelog: string;
  readonly variables: Readonly<Record<string, string | undefined>>;
}

/** Everything that must be fixed first. npm would refuse a wrong repository only after an hour of tests. */
export function obstaclesTo({ tag, home, manifest, changelog, variables }: Candidate): string[] {
  const { version, repository } = manifest;
  const url = typeof repository === "string" ? repository : repository?.url;
  const obstacles: string[] = [];
  if (tag !== `v${version}`) obstacles.push(`The tag is ${tag}, but package.json says ${version}. Make them agree.`);
  if (!/^\d+\.\d+\.\d+$/.test(version)) obstacles.push(`${version} is not a release. Set a version without a suffix.`);
  if (entryOf(changelog, version) === "") obstacles.push(`Add an entry "## ${version} (YYYY-MM-DD)" to CHANGELOG.md.`);
  if (url?.replaceAll(/^git\+|\.git$/g, "") !== home)
    obstacles.push(
      "npm's provenance needs the repository. Run: " +
        `npm pkg set repository.url=git+${home}.git repository.type=git && npx oxfmt package.json`,
    );
  for (const name of ["DEBFULLNAME", "DEBEMAIL"])
    if (!variables[name]) obstacles.push(`Set the variable ${name}, for the maintainer of the Debian package.`);
  return obstacles;
}

/** The version's entry. Its links lead to the files at the tag, because relative links break on a release's page. */
export function releaseNotes({ tag, home, manifest, changelog }: Candidate): string {
  return entryOf(changelog, manifest.version).replaceAll(/\]\((?!https?:|#)/g, () => `](${home}/blob/${tag}/`);
}

function entryOf(changelog: string, version: string): string {
  const entries = changelog.split(/^## /m).map((entry) => /^(\S+) \(\d{4}-\d\d-\d\d\)\r?\n([^]*)/.exec(entry));
  return entries.find((entry) => entry?.[1] === version)?.[2]?.trim() ?? "";
}

function main([tag, home]: string[]): number {
  if (tag === undefined || home === undefined) {
    console.error("usage: node scripts/release-notes.ts <tag> <the repository's URL>");
    return 2;
  }
  const read = (name: string): string => readFileSync(new URL(`../${name}`, import.meta.url), "utf8");
  const manifest = JSON.parse(read("package.json")) as Candidate["manifest"];
  const candidate = { tag, home, manifest, changelog: read("CHANGELOG.md"), variables: process.env };
  const obstacles = obstaclesTo(candidate);
  for (const obstacle of obstacles) console.error(obstacle);
  if (obstacles.length > 0) return 1;
  console.log(releaseNotes(candidate));
  return 0;
}

if (import.meta.main) process.exitCode = main(process.argv.slice(2));
