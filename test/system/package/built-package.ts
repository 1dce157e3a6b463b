// Installs the built package in its own folder, as a user would: `npm run build`, `npm pack`, `npm install`. Nothing is
// downloaded, because dependencies are packed from the project's node_modules.
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { buildIfStale } from "../../support/built.ts";
import "../../support/environment.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
/** The time limit for one program. An install depends on the registry, and npm pauses for a minute between tries. */
export const STEP_MS = 300_000;

export interface BuiltPackage {
  /** The folder that it is installed in. */
  readonly dir: string;
  /** The path of the packed package. */
  readonly archive: string;
  /** Paths of the files in the package. */
  readonly files: readonly string[];
  /** What `npm install` wrote to standard error. */
  readonly warnings: string;
  remove(): void;
}

export interface Ran {
  code: number;
  out: string;
  err: string;
}

/** Runs a program to completion. @param words the program and its arguments */
export async function runProgram(
  words: readonly string[],
  cwd: string,
  more: Record<string, string> = {},
): Promise<Ran> {
  // Bun, Deno and the compiler are the project's.
  const PATH = join(root, "node_modules/.bin") + delimiter + process.env.PATH;
  const env = { ...process.env, PATH, ...more };
  try {
    const { stdout, stderr } = await promisify(execFile)(words[0] as string, words.slice(1), {
      cwd,
      env,
      timeout: STEP_MS,
      maxBuffer: 64 << 20,
    });
    return { code: 0, out: stdout, err: stderr };
  } catch (error) {
    const { code, stdout = "", stderr = "" } = error as { code?: number | string; stdout?: string; stderr?: string };
    if (typeof code !== "number") throw error;
    return { code, out: stdout, err: stderr };
  }
}

/** Runs a program that must succeed. @returns its output @throws Error with its output if it fails */
export async function succeed(
  words: readonly string[],
  cwd: string,
  more: Record<string, string> = {},
): Promise<string> {
  const { code, out, err } = await runProgram(words, cwd, more);
  if (code !== 0) throw new Error(`${words.join(" ")} ended with ${code}\n${out}\n${err}`);
  return out;
}

/** The files that a build or an agent reads. */
const SOURCES = /^(?:[^/]+|(?:docs|page|src|monitoring|packaging|systemd|runtimes|scripts|tools|examples)\/.*)$/;

/** Commits the working tree's sources to a new repository. @param change edits them first */
export async function makeRepository(path: string, change: () => void = () => {}): Promise<void> {
  const files = await succeed(["git", "ls-files", "-co", "--exclude-standard", "--deduplicate"], root);
  for (const file of files.split("\n"))
    if (SOURCES.test(file) && existsSync(join(root, file))) cpSync(join(root, file), join(path, file));
  change();
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost"];
  for (const words of ["init -q", "add .", "commit -q -m all"]) await succeed([...git, ...words.split(" ")], path);
}

interface Packed {
  name: string;
  filename: string;
  files: { path: string }[];
}

/** Packs folders of the project, in one run of npm. @param into the folder for the archives */
async function pack(folders: readonly string[], into: string): Promise<(Packed & { archive: string })[]> {
  const words = ["npm", "pack", "--json", "--ignore-scripts", "--pack-destination", into, ...folders];
  return Object.values(JSON.parse(await succeed(words, root)) as Packed[] | Record<string, Packed>).map((packed) => ({
    ...packed,
    archive: existing(join(into, packed.filename.replaceAll("/", "-").replace("@", ""))),
  }));
}

/** Packs the installed dependencies, and theirs. @returns their locations by name, in package.json format */
export async function packDependencies(into: string): Promise<Record<string, string>> {
  const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
    packages: Record<string, { dev?: boolean; link?: boolean }>;
  };
  const folders = Object.entries(packages).flatMap(([path, { dev, link }]) =>
    !path.startsWith("node_modules/") || dev || link ? [] : `./${path}`,
  );
  return Object.fromEntries((await pack(folders, into)).map(({ name, archive }) => [name, `file:${archive}`]));
}

/** Packs the current build. @returns the archive's path */
export async function packBuiltPackage(into: string): Promise<string> {
  await buildIfStale();
  return (await pack(["."], into))[0]!.archive;
}

/** Packs and installs the current build. @throws Error with the output of the step that failed. */
export async function installBuiltPackage(): Promise<BuiltPackage> {
  const temporary = mkdtempSync(join(tmpdir(), "proconsul-package-"));
  const packs = join(temporary, "packs");
  const dir = join(temporary, "installed");
  try {
    mkdirSync(packs);
    mkdirSync(dir);
    await buildIfStale();
    const own = (await pack(["."], packs))[0]!;
    const dependencies = await packDependencies(packs);
    const archives = [own.archive, ...Object.values(dependencies)];
    // aws4fetch has a "prepare" script. npm warns of that for a file, but not for the registry's copy, which users get.
    const allowScripts = { [dependencies["aws4fetch"]!]: false };
    writeFileSync(join(dir, "package.json"), JSON.stringify({ private: true, type: "module", allowScripts }));
    const { code, err } = await runProgram(
      ["npm", "install", "--offline", "--no-audit", "--no-fund", ...archives],
      dir,
    );
    if (code !== 0) throw new Error(`npm install ended with ${code}\n${err}`);
    return {
      dir,
      archive: own.archive,
      warnings: err,
      files: own.files.map(({ path }) => path),
      remove: () => rmSync(temporary, { recursive: true, force: true }),
    };
  } catch (error) {
    rmSync(temporary, { recursive: true, force: true });
    throw error;
  }
}

function existing(path: string): string {
  if (!existsSync(path)) throw new Error(`npm pack did not write ${path}`);
  return path;
}
