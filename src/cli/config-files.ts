// Reads the HCL and JSON files named on the command line, through `CliIo`.
import type { ConfigFormat } from "../config/agent-flags.ts";
import { type ConfigFiles, type FileAnswer, type FileQuestion, readConfigPaths } from "../config/config-paths.ts";
import { CliError } from "./command.ts";
import type { CliIo } from "./io.ts";

type FileIo = Pick<CliIo, "readFile" | "listDir" | "stat">;

/**
 * Reads files and directories as the agent does.
 * @param forced the format of all files, regardless of extension.
 * @throws CliError if one cannot be read.
 */
export async function readConfigFiles(
  io: FileIo,
  paths: readonly string[],
  forced: ConfigFormat | null,
): Promise<ConfigFiles> {
  // This generator does no I/O. It yields questions about files, and the loop sends back each answer or error.
  const reading = readConfigPaths(paths, forced);
  try {
    let step = reading.next();
    while (step.done !== true) {
      const answer = await ask(io, step.value).catch((error: unknown) => ({ error }));
      step = isFailure(answer) ? reading.throw(answer.error) : reading.next(answer);
    }
    return step.value;
  } catch (error) {
    throw new CliError((error as Error).message, { cause: error });
  }
}

function isFailure(answer: FileAnswer | { error: unknown }): answer is { error: unknown } {
  return typeof answer === "object" && answer !== null && "error" in answer;
}

async function ask(io: FileIo, { type, path }: FileQuestion): Promise<FileAnswer> {
  if (type === "read") return io.readFile(path);
  if (type === "list") return io.listDir(path);
  const info = await io.stat(path);
  return info && (info.isDirectory ? "directory" : "file");
}
