// Non-ASCII headers. In a `Reply`, each character of a header is one byte, as all other runtimes expect. workerd treats
// headers as text and would encode them as UTF-8 a second time.
import type { Reply } from "../../src/http/reply.ts";
import type { RunningAgent } from "../../src/running-agent.ts";
import { text } from "../../src/util/bytes.ts";

const ABOVE_ASCII = /[\u0080-\u00ff]/;

/** Wraps an agent so that its reply headers are decoded to text. */
export function withTextHeaders(running: RunningAgent): RunningAgent {
  return {
    ...running,
    handle(request) {
      const reply = running.handle(request);
      return reply instanceof Promise ? reply.then(readable) : readable(reply);
    },
  };
}

const readable = (reply: Reply): Reply =>
  reply.headers.some((value) => ABOVE_ASCII.test(value)) ? { ...reply, headers: reply.headers.map(decoded) } : reply;

const decoded = (value: string): string =>
  ABOVE_ASCII.test(value) ? text(Uint8Array.from(value, (char) => char.charCodeAt(0))) : value;
