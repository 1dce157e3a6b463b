// How the `proconsul` command starts itself again.
import { HAS_PERMISSION_SANDBOX } from "../workarounds.ts";

/** The single executable keeps its script in a virtual file system. */
const EMBEDDED = /^(?:\/\$bunfs|B:[/\\]~BUN)[/\\]/;

/** The program and the arguments that come before a command such as `agent`. */
export function selfCommand(): [program: string, ...args: string[]] {
  const script = process.argv[1] as string;
  if (EMBEDDED.test(script)) return [process.execPath];
  return [process.execPath, ...(HAS_PERMISSION_SANDBOX ? ["run", "-A"] : process.execArgv), script];
}
