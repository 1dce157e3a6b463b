// Equal reads that this isolate of the Worker has under way are one: the first asks, the others are given its answer too.

/** An answer that others may be given. */
interface Shared {
  readonly status: number;
  readonly headers: Headers;
  readonly body: ArrayBuffer;
}

/** The first one's client may have gone, and the read with it: whoever waited so long asks for himself. */
const PATIENCE_MS = 1000;

const flights = new Map<string, Promise<Shared | null>>();

/**
 * Asks, or waits for who asks the same already.
 * @param isShared whether others may be given this answer: it is then read whole.
 */
export async function together(
  question: string,
  ask: () => Promise<Response>,
  isShared: (response: Response) => boolean,
): Promise<Response> {
  const flight = flights.get(question);
  if (flight !== undefined) {
    const shared = await inTime(flight);
    if (shared) return new Response(shared.body, shared);
    if (shared === undefined && flights.get(question) === flight) flights.delete(question);
    return ask();
  }
  let land = (_shared: Shared | null): void => {};
  const mine = new Promise<Shared | null>((resolve) => (land = resolve));
  flights.set(question, mine);
  let shared: Shared | null = null;
  try {
    const response = await ask();
    if (!isShared(response)) return response;
    shared = { status: response.status, headers: response.headers, body: await response.arrayBuffer() };
    return new Response(shared.body, shared);
  } finally {
    if (flights.get(question) === mine) flights.delete(question);
    land(shared);
  }
}

/** Undefined when it did not come in time. */
function inTime<T>(promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), PATIENCE_MS);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
