// Decodes the answers of a feed, which holds one answer of the API for all the replicas that show it. Each answer is
// decoded once for each codec.

/** Decodes an answer. Passes a row's failure to `report`, and throws on total failure. `before` is the old value. */
export type Decode<W, T> = (wire: W, before: T, report: (error: unknown, row?: RowOf<W>) => void) => T;
type RowOf<W> = W extends readonly (infer Row)[] ? Row : never;

/** A feed's answers. */
export interface FeedAnswers<W> {
  latest?: W;
  /** The last one that could be decoded. */
  good?: W;
}

/** Returns a function that gives the latest value, or the last one that could be decoded and the failure. */
export function decoder<W, T>(answers: FeedAnswers<W>, decode: Decode<W, T>, value: T): () => [T, unknown] {
  let decoded: W | undefined;
  let failure: unknown;
  const report = (cause: unknown): unknown => (failure ??= cause);
  return () => {
    if (decoded !== answers.latest)
      // A codec that is written inside a handler is new in each call, and has not seen the last good answer.
      for (const answer of [answers.good, answers.latest]) {
        if (!answer || answer === decoded) continue;
        decoded = answer;
        failure = null;
        try {
          value = decode(answer, value, report);
        } catch (cause) {
          report(cause);
        }
        if (!failure) answers.good = answer;
      }
    return [value, failure];
  };
}
