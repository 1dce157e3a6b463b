// One agent in the comparison of indexes: its made-up IDs, its latest answers, and a blocked request for each question.
import { Agent, type ClientRequest, request } from "node:http";
import { type Question, withParameter } from "./index-questions.ts";
import type { Write } from "./index-writes.ts";

/** A reply. `mark` is what a client would wait on: the index, or the hash. It is "" if there is neither. */
export interface Seen {
  readonly target: string;
  readonly status: number;
  readonly mark: string;
  readonly body: string;
}

const UNKNOWN_ID = "00000000-1111-2222-3333-444444444444";
const READS_AT_ONCE = 8;

/** The client of one agent. */
export class Side {
  /** The questions whose blocked request has returned. */
  readonly returned: Set<Question> = new Set();
  readonly #base: string;
  readonly #token: string;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #ids = new Map<string, string>();
  readonly #existing = new Set<string>();
  readonly #blocked = new Map<Question, { target: string; sent: ClientRequest }>();

  constructor(base: string, token: string) {
    this.#base = base;
    this.#token = token;
  }

  /** Returns true if the agent accepts it. */
  async write({ method, target, body, makes = "", update, ends = "" }: Write): Promise<boolean> {
    const text = body === undefined ? "" : JSON.stringify(body);
    const isUpdate = update !== undefined && this.#existing.has(makes);
    const reply = await (isUpdate ? this.#send("PUT", update, text) : this.#send(method, target, text)).reply;
    if (reply.status !== 200) {
      // The record may have gone with another.
      if (isUpdate && reply.body.match(/not found|cannot (?:find|modify)/i)) this.#existing.delete(makes);
      return false;
    }
    this.#existing.delete(ends);
    if (makes === "" || isUpdate) return true;
    const made = JSON.parse(reply.body) as { ID?: string; AccessorID?: string };
    this.#ids.set(makes, made.AccessorID ?? made.ID ?? makes);
    this.#existing.add(makes);
    return true;
  }

  /** Asks each question without blocking. */
  async read(questions: readonly Question[]): Promise<Map<Question, Seen>> {
    const seen = new Map<Question, Seen>();
    const left = questions.values();
    const work = async (): Promise<void> => {
      for (const each of left) seen.set(each, await this.#ask(each, each.target).reply);
    };
    await Promise.all(Array.from({ length: READS_AT_ONCE }, work));
    return seen;
  }

  /** Sends a blocked request for each answer that has none. */
  block(seen: ReadonlyMap<Question, Seen>): void {
    this.returned.clear();
    for (const [question, { target, mark }] of seen) {
      if (this.#blocked.get(question)?.target === target) continue;
      this.#blocked.get(question)?.sent.destroy();
      this.#blocked.delete(question);
      if (mark === "") continue;
      const { sent, reply } = this.#ask(question, withParameter(target, `${mark}&wait=10m`));
      this.#blocked.set(question, { target, sent });
      const ended = (): void => {
        if (this.#blocked.get(question)?.sent !== sent) return;
        this.#blocked.delete(question);
        this.returned.add(question);
      };
      reply.then(ended, ended);
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  #ask({ method }: Question, target: string): { sent: ClientRequest; reply: Promise<Seen> } {
    return this.#send(method, target, method === "POST" ? '{"OverrideProtocol":"http"}' : "");
  }

  #send(method: string, named: string, text: string): { sent: ClientRequest; reply: Promise<Seen> } {
    const target = named.replace(/\{(\w+)\}/g, (_, name: string) => this.#ids.get(name) ?? UNKNOWN_ID);
    const sent = request(this.#base + target, {
      method,
      agent: this.#agent,
      headers: { "X-Consul-Token": this.#token },
    });
    const reply = new Promise<Seen>((resolve, reject) => {
      sent.on("error", reject).on("response", (response) => {
        const { "x-consul-index": index, "x-consul-contenthash": hash } = response.headers;
        const status = response.statusCode!;
        const mark = hash
          ? `hash=${String(hash)}`
          : index && (status === 200 || status === 404)
            ? `index=${String(index)}`
            : "";
        let body = "";
        response.setEncoding("utf8").on("data", (chunk: string) => (body += chunk));
        response.on("error", reject).on("end", () => resolve({ target, status, mark, body }));
      });
    });
    sent.end(text);
    return { sent, reply };
  }
}
