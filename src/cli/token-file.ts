// Follows a command's token file, so that a rotation needs no restart. The file is read again for each request, and the
// client repeats a refused request if the token has changed by then.
import { asciiFileText } from "../config/file-text.ts";
import { printable } from "./escape-control-characters.ts";
import type { CliIo } from "./io.ts";

/** If the file stops giving a token, requests wait this long for its writer or its disk. Then they use the last one. */
const PATIENCE_MS = 1000;
const RETRY_MS = 50;
/**
 * A read that hangs for this much longer causes a warning. `PATIENCE_MS` alone does not, because a busy machine delays
 * a read for a second too.
 */
const HUNG_MS = 10_000;
/** Its end is appended to a text, to test whether that text is the start of a UUID. */
const ANY_UUID = "00000000-0000-0000-0000-000000000000";
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** The token in a file. */
export class TokenFile {
  readonly #io: CliIo;
  readonly #path: string;
  #token: string | undefined;
  /**
   * True while `#token` stands in for a token that the file does not give at present. Requests then do not wait for the
   * file to get one.
   */
  #isFallback: boolean;
  /** True while a read has taken longer than requests wait. */
  #isStuck = false;
  #lastRead: Promise<unknown> = Promise.resolve();
  #nextRead: Promise<string | null> | undefined;

  /**
   * @param first the token that the command starts with
   * @param isFallback whether that comes from elsewhere, because the file is empty
   */
  constructor(io: CliIo, path: string, first: string | undefined, isFallback: boolean) {
    this.#io = io;
    this.#path = path;
    this.#token = first;
    this.#isFallback = isFallback;
  }

  /** The present token. Never rejects. */
  async token(): Promise<string | undefined> {
    if (this.#isStuck) return this.#token;
    const io = this.#io;
    const over = new AbortController();
    let fault: string | null = null;
    const untilWhole = async (): Promise<true> => {
      while ((fault = await this.#read()) !== null && !this.#isFallback && !over.signal.aborted)
        await io.sleep(RETRY_MS, over.signal);
      return true;
    };
    const isDone = await Promise.race([untilWhole(), io.sleep(PATIENCE_MS, over.signal)]);
    over.abort();
    if (!isDone) this.#fallBack(fault);
    return this.#token;
  }

  /**
   * Gives up on the file for this request, keeps the last token, and warns once.
   * @param fault why the file gave no token, or null if no read has ended
   */
  #fallBack(fault: string | null): void {
    const isNews = !this.#isFallback;
    const warn = (what: string): void => {
      const warning = `Warning: the token file ${this.#path} ${what}, so the last token stays in use.\n`;
      if (isNews) this.#io.stderr(printable(warning));
    };
    this.#isFallback = true;
    if (fault !== null) return warn(fault);
    this.#isStuck = true;
    const read = new AbortController();
    void this.#lastRead.then(() => {
      this.#isStuck = false;
      read.abort();
    });
    void this.#io.sleep(HUNG_MS, read.signal).then(() => read.signal.aborted || warn("is slow to read"));
  }

  /**
   * A read that is under way may have begun before the change that the caller needs, so this starts another after it.
   * They take turns, so a hung disk holds only one thread.
   */
  #read(): Promise<string | null> {
    return (this.#lastRead = this.#nextRead ??=
      this.#lastRead.then(() => {
        this.#nextRead = undefined;
        return this.#take().catch(() => "cannot be read");
      }));
  }

  /** Takes the file's token. Returns why it has none, or null. */
  async #take(): Promise<string | null> {
    const info = await this.#io.stat(this.#path);
    // A pipe or a terminal gives its text only once, and may block a second reader.
    if (info?.isSpecial) return null;
    const found = asciiFileText(await this.#io.readFile(this.#path)).trim();
    if (found === "") return "is empty";
    if (found !== this.#token && !this.#isWhole(found)) return "does not hold a whole token";
    this.#token = found;
    this.#isFallback = false;
    return null;
  }

  /**
   * False if the file seems to be half written. An operator may choose a secret of any form. But if the last token was
   * a UUID, and this text is only the start of one, the rest is still to come.
   */
  #isWhole(found: string): boolean {
    if (!/^[ -~]+$/.test(found)) return false;
    return UUID.test(found) || !UUID.test(this.#token ?? "") || !UUID.test(found + ANY_UUID.slice(found.length));
  }
}
