// The endless replies of an agent's log and metrics: one line for each event.
import type { ActionEndpoint } from "../rpc/action.ts";
import { utf8 } from "../util/bytes.ts";
import type { Context } from "./handler-context.ts";
import { endlessReply, type Reply } from "./reply.ts";

/**
 * Streams lines until the client leaves, or until its token may no longer run `action`.
 * @param linesMax how many lines wait for a slow reader. Later ones are dropped, so it cannot exhaust the memory.
 * @param subscribe returns a function that unsubscribes. A line that is dropped is never formatted.
 */
export function lineStream<R>(
  c: Context,
  action: ActionEndpoint<null, R>,
  { type, linesMax }: { type: string; linesMax: number },
  subscribe: (send: (line: () => string) => void) => () => void,
): Reply {
  let off: () => void = () => {};
  let forget = off;
  const body = new ReadableStream<Uint8Array<ArrayBuffer>>(
    {
      start(controller) {
        off = subscribe((line) => {
          if ((controller.desiredSize ?? 0) > 0) controller.enqueue(utf8(`${line()}\n`) as Uint8Array<ArrayBuffer>);
        });
        forget = c.follow(action, null, () => {
          off();
          controller.close();
        });
      },
      cancel() {
        off();
        forget();
      },
    },
    { highWaterMark: linesMax },
  );
  return endlessReply(["Content-Type", type], body);
}
