// Makes the tag of each version in releases.ts, in the repository where it is run. It moves no tag and pushes none.
//
//   node scripts/tag-releases.ts
import { execFileSync, spawnSync } from "node:child_process";
import process from "node:process";
import { RELEASES } from "./releases.ts";

/** The commit that a name stands for, or "". */
const commitOf = (name: string): string =>
  spawnSync("git", ["rev-parse", "--quiet", "--verify", `${name}^{commit}`], { encoding: "utf8" }).stdout.trim();

function fail(message: string): void {
  console.error(message);
  process.exitCode = 1;
}

for (const [version, commit] of Object.entries(RELEASES).filter(([name]) => name.includes("."))) {
  const tag = `v${version}`;
  const tagged = commitOf(`refs/tags/${tag}`);
  if (tagged === commit) console.log(`${tag} exists.`);
  else if (tagged !== "")
    fail(`${tag} is at ${tagged}, but the release is ${commit}. Delete the tag, or mend the list.`);
  else if (commitOf(commit) === "") fail(`This clone lacks the commit of ${tag}. Run "git fetch --unshallow".`);
  else {
    execFileSync("git", ["tag", "--no-sign", tag, commit]);
    console.log(`Tagged ${tag}.`);
  }
}
