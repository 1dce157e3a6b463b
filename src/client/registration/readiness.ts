// Asks an agent whether it is ready: whether what is registered there reaches the catalog, and stays there. An agent
// that is leaving or cut off is not, though it still takes heartbeats. `moving.ts` then moves the registration.
import { inLane } from "../budget/budget.ts";
import { onAbort } from "../clock.ts";
import type { ClientError, Transport } from "../transport.ts";

/** Sends requests to one agent. */
export type AgentTransport = Pick<Transport, "ask">;

/** Never rejects. */
export async function isReady(agent: AgentTransport, signal: AbortSignal): Promise<boolean> {
  const options = inLane("renewals", { signal, datacenter: "" });
  try {
    const { text } = await agent
      .ask({ method: "GET", path: "status/ready", query: { notice: true }, options })
      .catch((error: ClientError) => {
        // Consul lacks the route, and a proxy may forbid it.
        if (error.status !== 404 && error.status !== 403) throw error;
        return agent.ask({ method: "GET", path: "status/leader", options });
      });
    return text.trim() !== '""';
  } catch (error) {
    // An agent that replies 429 counts as ready, because a move would only add to an overload.
    return (error as ClientError).status === 429;
  }
}

interface Question {
  readonly answer: Promise<boolean>;
  /** Aborted by the last registration that stops waiting. */
  readonly over: AbortController;
  readonly askedAt: number;
  waiting: number;
}

/** A client's questions that are under way, by address. Its registrations share them, since each asks every second. */
export class SharedQuestions {
  readonly #open = new Map<string, Question>();

  /** @param silenceMs an older question is not joined, because its connection may be dead */
  isReady(
    address: string,
    agent: AgentTransport,
    nowMs: number,
    silenceMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const open = this.#open.get(address);
    const mayJoin = open && nowMs - open.askedAt < silenceMs && !open.over.signal.aborted;
    const question = mayJoin ? open : this.#ask(address, agent, nowMs);
    question.waiting++;
    onAbort(signal, () => --question.waiting || question.over.abort(), question.over.signal);
    return question.answer;
  }

  #ask(address: string, agent: AgentTransport, askedAt: number): Question {
    const over = new AbortController();
    const question = { answer: isReady(agent, over.signal).finally(() => over.abort()), over, askedAt, waiting: 0 };
    this.#open.set(address, question);
    return question;
  }
}
