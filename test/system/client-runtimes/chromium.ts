// Opens a harness page in headless Chromium and waits for its report. The page runs itself, without browser automation.
import { execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { HUNG_MS } from "../../support/eventually.ts";
import type { Harness } from "./harness.ts";

const REPORT_MS = HUNG_MS;

/** Returns Chromium's path, or null if it is not installed. */
export async function findChromium(): Promise<string | null> {
  for (const name of ["chromium", "chromium-browser", "google-chrome"]) {
    const found = await promisify(execFile)("which", [name]).catch(() => null);
    if (found !== null) return found.stdout.trim();
  }
  return null;
}

/** Returns the harness files for a page that runs the script. */
export function page(script: string): Record<string, { type: string; body: string }> {
  return {
    "/": { type: "text/html", body: '<!doctype html><script type="module" src="/script.js"></script>' },
    "/script.js": { type: "text/javascript", body: script },
  };
}

/** A prelude for a page's script. It defines `report(value)` and reports uncaught errors. */
export const reporting: string = `
  const report = (value: unknown) => fetch("/report", { method: "POST", body: JSON.stringify(value) });
  addEventListener("error", ({ message }) => void report([{ name: "page", error: message }]));`;

/** Opens the page and returns its report. @throws Error on timeout */
export async function visit(program: string, harness: Pick<Harness, "base" | "report">): Promise<unknown> {
  const profile = mkdtempSync(join(tmpdir(), "proconsul-chromium-"));
  const words = ["--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run"];
  // Turn off update checks and other background traffic.
  words.push("--disable-background-networking", "--disable-component-update", "--disable-sync");
  // Chromium refuses to run as root with its sandbox on.
  if (process.getuid?.() === 0) words.push("--no-sandbox");
  const child = spawn(program, [...words, `--user-data-dir=${profile}`, harness.base], { stdio: "pipe" });
  // Its helpers outlive it for a moment, and write to the profile. They share its pipes, so "close" waits for them.
  for (const stream of [child.stdout, child.stderr]) stream.resume();
  const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
  const late = setTimeout(() => child.kill("SIGKILL"), REPORT_MS);
  try {
    const died = ended.then((code): never => {
      throw new Error(`Chromium ended with ${code} and no report within ${REPORT_MS} ms`);
    });
    return JSON.parse(await Promise.race([harness.report, died])) as unknown;
  } finally {
    clearTimeout(late);
    child.kill("SIGKILL");
    await ended;
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  }
}
