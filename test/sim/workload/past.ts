// Reads the past at any server, and compares it with what was committed. It also forgets the values of a key.
import type { History } from "../../../src/types/journal.ts";
import type { KVEntry } from "../../../src/types/records.ts";
import type { OrderedMapSnapshot } from "../../../src/state/storage/ordered-map.ts";
import type { Committed, Reference } from "../check/reference.ts";
import type { SimReply } from "../types.ts";
import { Clients, rowsOf } from "./clients.ts";

const FORGOTTEN = "past/forgotten";
const PAUSE_MS = 1500;
const SAMPLE_ENTRIES = 16;

/** The committed state at one index, and the writes to keys since the sample before it. */
interface Sample {
  readonly after: number;
  readonly index: number;
  readonly keys: OrderedMapSnapshot<KVEntry>;
  readonly checks: string;
  readonly sessions: string;
  readonly writes: readonly string[];
}

const checksText = (checks: readonly { Node: string; CheckID: string; Status: string }[]) =>
  checks.map(({ Node, CheckID, Status }) => `${Node}/${CheckID}=${Status}`).join();
const sessionsText = (sessions: readonly { ID: string }[]) => sessions.map(({ ID }) => ID).join();

function isSubsequence(some: readonly string[], all: readonly string[]): boolean {
  let at = 0;
  for (const each of all) if (each === some[at]) at += 1;
  return at === some.length;
}

export class Past extends Clients {
  readonly name = "past";
  readonly #reference: Reference;
  readonly #samples: Sample[] = [];
  #writes: string[] = [];

  constructor(reference: Reference) {
    super(1, PAUSE_MS);
    this.#reference = reference;
    reference.onCommitted((committed) => this.#note(committed));
  }

  #note({ index, command, changes }: Committed): void {
    const author = typeof command?.by === "string" ? command.by : (command?.by?.[2] ?? "");
    for (const { table, key } of changes) if (table === "kv") this.#writes.push(`${index} ${key} ${author}`);
    if (index % SAMPLE_ENTRIES !== 0) return;
    const { state } = this.#reference;
    this.#samples.push({
      after: this.#samples.at(-1)?.index ?? 0,
      index,
      keys: state.kvSnapshot(),
      checks: checksText(state.checksInState("any").value),
      sessions: sessionsText(state.sessions().value),
      writes: this.#writes.splice(0),
    });
  }

  protected async turn(): Promise<void> {
    if (this.#samples.length === 0) return;
    const sample = this.pick(this.#samples);
    const choice = this.random.below(12);
    if (choice === 0) await this.#forget();
    else if (choice < 5) await this.#readKeys(sample);
    else if (choice < 9) await this.#readWrites(sample);
    else if (choice < 11)
      await this.#compare(`health/state/any?at=${sample.index}`, sample.checks, ({ body }) =>
        checksText(JSON.parse(body)),
      );
    else
      await this.#compare(`session/list?at=${sample.index}`, sample.sessions, ({ body }) =>
        sessionsText(JSON.parse(body)),
      );
  }

  async #readKeys({ index, keys, writes }: Sample): Promise<void> {
    const prefix = (writes.at(-1)?.split(" ")[1] ?? "none").slice(0, 3);
    const wanted = [...keys.scan(prefix, `${prefix}\uffff`)].map(([, { Key, Value, ModifyIndex, Session }]) => [
      Key,
      Value.toBase64(),
      ModifyIndex,
      Session,
    ]);
    await this.#compare(`kv/${prefix}?recurse&at=${index}`, wanted.join(" "), (reply) =>
      rowsOf(reply)
        .map(({ Key, Value, ModifyIndex, Session }) => [Key, Value, ModifyIndex, Session])
        .join(" "),
    );
  }

  async #readWrites({ after, index, writes }: Sample): Promise<void> {
    const reply = await this.ask(
      this.anyNode(),
      "GET",
      `/v1/history/kv/?recurse&since=${after}&until=${index}&limit=9999`,
    );
    if (typeof reply === "string" || reply.status !== 200) return;
    const { Rows, Begins, Thinned } = JSON.parse(reply.body) as History;
    const found = Rows.reverse().map(({ Index, Key, By }) => `${Index} ${Key} ${By?.Reason ?? By?.Agent ?? ""}`);
    const wanted = writes.filter((write) => Number.parseInt(write, 10) > Begins.Index);
    // Rows may be missing only if the reply says so.
    if (!isSubsequence(found, wanted) || (found.length < wanted.length && !Thinned))
      this.sim.fail("every write is in the journal once", `found ${found.join()}, committed ${wanted.join()}`);
  }

  async #forget(): Promise<void> {
    const isDone = async (method: string, path: string) => {
      const reply = await this.ask(
        this.anyNode(),
        method,
        `/v1/${path}/${FORGOTTEN}`,
        method === "PUT" ? String(this.moment()) : undefined,
      );
      return typeof reply !== "string" && reply.status === 200;
    };
    if (!(await isDone("PUT", "kv"))) return;
    const index = this.#reference.state.kvGet(FORGOTTEN).value?.ModifyIndex;
    if (index === undefined || !(await isDone("DELETE", "kv")) || !(await isDone("DELETE", "history/kv"))) return;
    await this.#compare(
      `kv/${FORGOTTEN}?at=${index}`,
      "a refusal",
      ({ body }) => body,
      "forgotten values stay forgotten",
    );
  }

  async #compare(
    target: string,
    wanted: string,
    shown: (reply: SimReply) => string,
    rule = "the past does not change",
  ): Promise<void> {
    const node = this.anyNode();
    const hasTokens = this.#reference.state.aclTokens().value.length > 0;
    const reply = await this.ask(node, "GET", `/v1/${target}`);
    // An agent of version 0.1.0 ignores the parameter.
    if (typeof reply === "string" || !reply.headers.has("x-proconsul-at")) return;
    // Until ACLs are set up, the default policy hides rows even from the management token.
    if (!hasTokens && reply.headers.has("x-consul-results-filtered-by-acls")) return;
    if (shown(reply) !== wanted) this.sim.fail(rule, `${node.name}: ${target} gave ${shown(reply)}, not ${wanted}`);
  }

  finish(): void {}
}
