// Coalesces identical concurrent reads within one Worker isolate. The first is sent, and the others share its answer.

/** An answer that can be shared. */
interface Shared {
  readonly status: number;
  readonly headers: Headers;
  readonly body: ArrayBuffer;
}

/** The first read may be cancelled if its client disconnects, so the others wait only this long before being sent. */
const PATIENCE_MS = 1000;

const flights = new Map<string, Promise<Shared | null>>();

/**
 * Sends a read, or waits for an identical one that is in flight.
 * @param isShared whether an answer can be shared. If so, its body is buffered.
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

/** Resolves to undefined on timeout. */
function inTime<T>(promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), PATIENCE_MS);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
