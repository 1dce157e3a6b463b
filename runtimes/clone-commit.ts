// Finds the commit of a clone that runs without a build. It reads git's files, because starting git would delay every
// command, and need a further permission on Deno. So it cannot tell whether files have changed.
import { readFileSync } from "node:fs";

/** Returns a short hash, or "". A linked worktree gets "", because its repository lies outside `clone`. */
export function cloneCommit(clone: URL): string {
  const read = (name: string): string => {
    try {
      return readFileSync(new URL(`.git/${name}`, clone), "utf8").trim();
    } catch {
      return "";
    }
  };
  const head = read("HEAD");
  const branch = /^ref: (.+)/.exec(head)?.[1];
  const packed = (): string | undefined =>
    read("packed-refs")
      .split("\n")
      .find((line) => line.endsWith(` ${branch}`));
  const hash = branch === undefined ? head : read(branch.split("/").map(encodeURIComponent).join("/")) || packed();
  return /^[0-9a-f]{8}/.exec(hash ?? "")?.[0] ?? "";
}
