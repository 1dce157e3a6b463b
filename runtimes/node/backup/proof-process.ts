// Runs a server's proof, which is the verification of its backup (`backup verify`), in a process of its own. A proof
// may take any time, so it has no deadline. Instead the process writes a byte to stderr now and then while data arrives
// from the storage, and is killed if it stays silent for too long.
import { runProgram } from "../checks/run-program.ts";

/** Asks the process for signs of life. */
const BEATS_VARIABLE = "PROCONSUL_BACKUP_PROOF_BEATS";
const BEAT = "\0";
const BEAT_MS = 60_000;
/** A process notices a silent storage by itself, so this is only for one that hangs. */
const SILENCE_MS = 6 * 3_600_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

/** In a proof's process, returns what tells the server that bytes have arrived. Elsewhere that does nothing. */
export function proofBeat(env: Readonly<Record<string, string | undefined>>): () => void {
  let dueMs = env[BEATS_VARIABLE] === undefined ? Infinity : 0;
  return () => {
    if (performance.now() < dueMs) return;
    dueMs = performance.now() + BEAT_MS;
    process.stderr.write(BEAT);
  };
}

/** @throws Error with the output of a proof that fails. */
export async function runProof(
  words: readonly string[],
  env: Readonly<Record<string, string>>,
  signal: AbortSignal,
  silenceMs: number = SILENCE_MS,
): Promise<void> {
  const silence = new AbortController();
  const timer = setTimeout(() => silence.abort(), silenceMs);
  const { exitCode, output } = await runProgram(words, {
    env: { ...env, [BEATS_VARIABLE]: "1" },
    signal: AbortSignal.any([signal, silence.signal]),
    timeoutMs: TIMER_MS_MAX,
    outputBytes: 1024,
    onOutput: () => void timer.refresh(),
  }).finally(() => clearTimeout(timer));
  if (exitCode === 0) return;
  if (silence.signal.aborted)
    throw new Error(`the proof (backup verification) was killed, because it read nothing for ${silenceMs / 1000}s`);
  if (exitCode === null)
    throw new Error('the proof (backup verification) was killed: if memory is short, set backup.verify = "off"');
  throw new Error(new TextDecoder().decode(output).replaceAll(BEAT, "").trim() || `exit code ${exitCode}`);
}
