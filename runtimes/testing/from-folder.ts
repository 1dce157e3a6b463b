// Starts a test agent, and applies a folder of settings to it.
import { errorText } from "../../src/cli/error-text.ts";
import { isEdgeRuntime } from "../../src/client/clock.ts";
import { applyStack } from "../../src/features/stack/apply.ts";
import { type FolderFiles, readFolder } from "../../src/features/stack/folder/read.ts";
import { isAclOff } from "../../src/features/stack/kinds/acl.ts";
import { FolderError } from "../../src/features/stack/plan.ts";
import { masker } from "../../src/features/stack/secrets.ts";
import { OperationalError } from "../../src/types/error.ts";
import { builtin } from "../node/builtin.ts";
import { importModule } from "../node/cli/import-module.ts";
import { type EmptyAgentOptions, startEmptyAgent, type TestAgent } from "./empty-agent.ts";
import { startMemoryAgent } from "./memory-agent.ts";

const ACL_CONFIG = '`config: { acl: { enabled: true, tokens: { initial_management: "root" } } }`';

async function folderFiles(): Promise<FolderFiles> {
  // A Worker may have node:fs, but that shows none of the project's files.
  const fs = isEdgeRuntime() ? null : await builtin("fs/promises").catch(() => null);
  if (fs === null)
    throw new OperationalError(
      "unsupported",
      "folder: this runtime has no file system. Run the test on Node, Bun or Deno, or write the settings with `agent.client`",
    );
  return {
    readFile: (path) => fs.readFile(path),
    listDir: async (path) => (await fs.readdir(path)).sort(),
    realPath: (path) => fs.realpath(path),
    importModule,
    async stat(path) {
      const found = await fs.stat(path).catch(() => null);
      if (found === null) return null;
      const isDirectory = found.isDirectory();
      return { isDirectory, size: found.size, ...(!isDirectory && !found.isFile() && { isSpecial: true }) };
    },
  };
}

function textOf(error: unknown): string {
  if (error instanceof FolderError) return error.message;
  if (isAclOff(error)) return `it has ACL records, so the agent needs ${ACL_CONFIG}`;
  const text = errorText(error);
  return /\blacks\b|Permission denied/.test(text) ? `${text} With ACLs, the agent needs ${ACL_CONFIG}` : text;
}

/** Secrets come from the process's variables. @throws OperationalError, and then no agent is left running. */
export async function startFromFolder(
  folder: string | URL,
  env: string,
  options: EmptyAgentOptions,
): Promise<TestAgent> {
  const files = await folderFiles();
  const dir = typeof folder === "string" ? folder : (await builtin("url")).fileURLToPath(folder);
  const { stack, problems } = await readFolder(files, dir, { env, variables: process.env });
  // The error has no `cause`, because the original error may quote a secret that the message masks.
  const refusal = (error: unknown): Error =>
    new OperationalError(
      "invalid-request",
      masker(stack.records, process.env)(`cannot apply ${dir}:\n${textOf(error)}`),
    );
  if (problems.length > 0) throw refusal(new FolderError(problems));
  const agent = await startEmptyAgent(options);
  try {
    await applyStack(agent.client.transport, stack, startMemoryAgent);
    return agent;
  } catch (error) {
    await agent.close();
    throw refusal(error);
  }
}
