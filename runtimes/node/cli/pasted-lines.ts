// Reads a text of several lines that is pasted at a terminal. What a command leaves unread, the shell would run.

/** The lines of one paste follow each other within this time. */
const PASTE_MS = 300;
const LENGTH_MAX = 64 * 1024;

/** Reads lines until they are enough, the input ends, or the user enters an empty line. Drops the rest of the paste. */
export function askPasted(question: string, isEnough: (text: string) => boolean): Promise<string> {
  const { stdin, stderr } = process;
  stderr.write(`${question} `);
  return new Promise((resolve) => {
    let text = "";
    let lastMs = -Infinity;
    let isDone = false;
    let quiet: ReturnType<typeof setTimeout> | undefined;
    const finish = (): void => {
      clearTimeout(quiet);
      if (isDone) stdin.setRawMode(false);
      stdin.off("data", take).off("end", finish).destroy();
      resolve(text);
    };
    const take = (chunk: Uint8Array): void => {
      clearTimeout(quiet);
      // A terminal turns a pasted CRLF into an empty line, so only one that comes alone is the user's.
      const isEntered = String(chunk).trim() === "" && text.trim() !== "" && performance.now() - lastMs > PASTE_MS;
      lastMs = performance.now();
      for (const line of String(chunk).split(/(?<=\n)/)) {
        if (isDone) break;
        text += line;
        isDone = isEntered || text.length > LENGTH_MAX || isEnough(text);
        // Otherwise the terminal holds back a last line that has no end.
        if (isDone) stdin.setRawMode(true);
      }
      const hint = (): void => void stderr.write("The input is incomplete. Paste the rest, or press Enter.\n");
      quiet = isDone ? setTimeout(finish, PASTE_MS) : setTimeout(hint, 10 * PASTE_MS);
    };
    stdin.on("data", take).on("end", finish);
  });
}
