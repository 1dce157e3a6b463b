// Checks the paths that go into a bootstrap unopened. The program that cannot open one prints it.
import { CliError, type Invocation } from "../../../cli/command.ts";
import { isPlainlySecret } from "../../../util/shown-path.ts";

/** Returns the path, which need not exist on this machine. @throws CliError if it is a file's content instead. */
export async function passedPath({ io }: Invocation, flag: string, path: string = ""): Promise<string> {
  if (!isPlainlySecret(path) || (await io.stat(path).catch(() => null)) !== null) return path;
  throw new CliError(
    `The value of -${flag} is <hidden>, because it looks like a key or a token: give the path of a file. ` +
      "If it is a file's name, put ./ before it.",
  );
}
