// What a test file asks of the runner, in comments such as "// Runner: 2 cores, every change". See test/README.md.

export interface Needs {
  /** How many cores it keeps busy on average, or null if it does not say. */
  cores: number | null;
  /** It shares something with other jobs, so nothing else may run. */
  isAlone: boolean;
  /** It is a cheap check, whose failure ends the run before the other tests begin. */
  isFirst: boolean;
  /** It is slow, but shows safety under any load, so CI runs it for every change. */
  isForEveryChange: boolean;
  hasOwnProcess: boolean;
  /** It repeats a scenario many times, so it runs with the programs, and not in `npm test`. */
  repeats: boolean;
  /** A module beside it whose `TITLES` lists its tests, if each of them is a job. */
  titlesIn: string | null;
}

/** Reads the text of a test file. @throws Error for a need that is unknown, or that contradicts another */
export function parseNeeds(file: string, text: string): Needs {
  const left = new Set([...text.matchAll(/^\/\/ Runner: (.*)$/gm)].flatMap(([, line]) => line!.split(", ")));
  const take = (pattern: RegExp): string | null => {
    const found = [...left].find((need) => pattern.test(need));
    if (found === undefined) return null;
    left.delete(found);
    return pattern.exec(found)![1]!;
  };
  const cores = take(/^(0\.(?:25|5|75)|[1-9](?:\.5)?) cores?$/);
  const needs: Needs = {
    cores: cores === null ? null : Number(cores),
    isAlone: left.delete("alone"),
    isFirst: left.delete("first"),
    isForEveryChange: left.delete("every change"),
    hasOwnProcess: left.delete("own process"),
    repeats: left.delete("repeats"),
    titlesIn: take(/^a job for each title in (\S+\.ts)$/),
  };
  if (left.size > 0) throw new Error(`${file}: the runner does not know "${[...left][0]}". See test/README.md.`);
  if (needs.isAlone && (needs.isForEveryChange || !file.endsWith(".slow.ts")))
    throw new Error(`${file}: a test that must run alone belongs in a *.slow.ts file without "every change".`);
  return needs;
}
