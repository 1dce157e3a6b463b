// `proconsul/testing`: a real agent for an application's tests. It holds its data in memory and opens no port. Except
// to read a folder, it uses only web APIs, so it runs on Node, Bun, Deno and in workerd.
import { refuseOldRuntime } from "../../src/client/old-runtime.mjs";
import { OperationalError } from "../../src/types/error.ts";
import { type EmptyAgentOptions, startEmptyAgent, type TestAgent } from "./empty-agent.ts";

export type { TestAgent } from "./empty-agent.ts";
export type { SettledOptions } from "./settled.ts";

/** Options for `startTestAgent`. */
export interface TestAgentOptions extends EmptyAgentOptions {
  /** A folder of settings to start with, as `proconsul apply` takes it. It needs a file system. */
  folder?: string | URL;
  /** The folder's environment, as in `-env`. */
  env?: string;
}

/**
 * Starts a datacenter of one server, with no data but the folder's. It is ready for any request when the promise
 * resolves.
 * @throws OperationalError that names the setting if `config` is invalid, or lists all problems of `folder`
 */
export async function startTestAgent({ folder, env = "", ...options }: TestAgentOptions = {}): Promise<TestAgent> {
  refuseOldRuntime();
  if (folder !== undefined) return (await import("./from-folder.ts")).startFromFolder(folder, env, options);
  if (env !== "")
    throw new OperationalError("invalid-request", "env: it names an environment of `folder`, so set that too");
  return startEmptyAgent(options);
}
