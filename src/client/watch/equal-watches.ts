// Lets equal watches share one connection. Each hot reload leaves a client behind whose watches still run, and ask for
// the same as the new client's. A new watch starts by asking the agent, so that it sees earlier writes. Once it has an
// answer, the older ones disconnect and listen to it.
import type { Read } from "../transport.ts";

/** What a watch hears: an answer or a failure. A polled answer has passed the replica's checks (`vet`) already. */
export type News =
  | { answer: Read<unknown>; isVetted?: boolean }
  | { answer?: undefined; error: unknown; pauseMs: number };

/** One of several watches that ask the agent the same. */
export interface EqualWatch {
  tell(news: News): void;
  /** Starts to ask the agent, and returns the function that ends that. */
  connect(tell: EqualWatch["tell"]): () => void;
  /** From now on it listens to a newer one. */
  onRelieved(): void;
  /** Set while it is connected. */
  disconnect?: () => void;
}

/** Adds a watch to its equals, of which the newest is last. Returns the function that removes it. */
export function joinEquals(equals: EqualWatch[], watch: EqualWatch): () => void {
  const connect = (own: EqualWatch): void => {
    own.disconnect = own.connect((news) => {
      const place = equals.indexOf(own);
      own.tell(news);
      for (let at = place - 1; at >= 0; at--) {
        const older = equals[at]!;
        // A newcomer's failure says nothing about a connection that works.
        if (!news.answer && older.disconnect) break;
        older.disconnect?.();
        older.disconnect = undefined;
        older.onRelieved();
        older.tell(news.answer ? { answer: news.answer } : news);
      }
    });
  };
  equals.push(watch);
  connect(watch);
  return () => {
    const place = equals.indexOf(watch);
    const heir = equals[place - 1];
    equals.splice(place, 1);
    watch.disconnect?.();
    if (watch.disconnect && heir && !heir.disconnect) connect(heir);
  };
}
