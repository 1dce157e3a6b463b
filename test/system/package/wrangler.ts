// Runs the real Wrangler in a user's project, with nothing sent to Cloudflare and nothing kept outside the project.
import { spawn } from "node:child_process";
import { delimiter, join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { childEnvironment } from "../../support/process.ts";

const root = join(import.meta.dirname, "../../..");

/** The variables for Wrangler in this project. */
export const wranglerVariables = (project: string): Record<string, string> => ({
  CI: "1",
  WRANGLER_SEND_METRICS: "false",
  WRANGLER_SEND_ERROR_REPORTS: "false",
  // The banner asks the registry for a newer version.
  WRANGLER_HIDE_BANNER: "true",
  CLOUDFLARE_CF_FETCH_ENABLED: "false",
  // Workers find each other here for service bindings.
  WRANGLER_REGISTRY_PATH: join(project, ".wrangler/registry"),
  WRANGLER_LOG_PATH: join(project, ".wrangler/logs"),
});

/** A server that a shell command has started. */
export interface Terminal {
  fetch(path: string, init?: RequestInit): Promise<Response>;
  /** Kills it, like a power cut. It is safe to call this twice. */
  stop(): Promise<void>;
}

/** Types a command, and waits until `port` answers `readyPath`. @throws Error with the output if it never does */
export async function terminal(command: string, cwd: string, port: number, readyPath = "/livez"): Promise<Terminal> {
  const PATH = join(root, "node_modules/.bin") + delimiter + process.env.PATH;
  const line = command.includes("wrangler dev") ? `${command} --inspector-port 0` : command;
  const env = childEnvironment({ ...wranglerVariables(cwd), PATH });
  const shell = spawn("bash", ["-uc", line], { cwd, env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  let log = "";
  for (const stream of [shell.stdout, shell.stderr]) stream.on("data", (chunk: Buffer) => (log += chunk.toString()));
  const kill = (): void => void process.kill(-(shell.pid as number), "SIGKILL");
  process.on("exit", kill);
  const ended = new Promise((resolve) => shell.once("close", resolve)).then(() => process.off("exit", kill));
  const started: Terminal = {
    fetch: (path, init) => fetch(`http://localhost:${port}${path}`, init),
    async stop() {
      if (shell.exitCode === null && shell.signalCode === null) kill();
      await ended;
    },
  };
  const answers = (): Promise<boolean> => {
    if (shell.exitCode !== null) throw new Error("it has ended");
    return started.fetch(readyPath).then(Boolean, () => false);
  };
  await eventually("it answers", answers).catch(async (error: Error) => {
    await started.stop();
    throw new Error(`${command}: ${error.message}\n${log}`);
  });
  return started;
}
