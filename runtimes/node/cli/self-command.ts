// How the `proconsul` command starts itself again.

/** The single executable keeps its script in a virtual file system. */
const EMBEDDED = /^(?:\/\$bunfs|B:[/\\]~BUN)[/\\]/;

/** The program and the arguments that come before a command such as `agent`. */
export function selfCommand(): [program: string, ...args: string[]] {
  const script = process.argv[1] as string;
  if (EMBEDDED.test(script)) return [process.execPath];
  return [process.execPath, ...("Deno" in globalThis ? ["run", "-A"] : process.execArgv), script];
}
