// Reads a long list at any agent while its keys change, and compares it with what was committed at its index.
import type { Reference } from "../check/reference.ts";
import type { Sim } from "../types.ts";
import { Clients, indexOf, type KVRow, rowsOf } from "./clients.ts";

const PREFIX = "wide/";
const KEYS = 60;
const PAUSE_MS = 400;
const RULE = "a long list is that of its index";

const digest = (rows: readonly Pick<KVRow, "Key" | "Value" | "ModifyIndex">[]): string =>
  rows.map(({ Key, Value, ModifyIndex }) => `${Key}=${Value}@${ModifyIndex}`).join(" ");

export class WideReads extends Clients {
  readonly name = "wide";
  readonly #reference: Reference;
  #compared = 0;

  constructor(reference: Reference) {
    super(2, PAUSE_MS);
    this.#reference = reference;
    reference.follow(this.name, {
      concerns: ({ table, key }) => table === "kv" && key.startsWith(PREFIX),
      digest: (state) =>
        digest(
          [...state.kvSnapshot().scan(PREFIX, `${PREFIX}\uffff`)].map(([, row]) => ({
            ...row,
            Value: row.Value.toBase64(),
          })),
        ),
    });
  }

  protected async turn(): Promise<void> {
    await Promise.all([this.#write(), this.#read()]);
  }

  /** One transaction changes keys all over the list. */
  async #write(): Promise<void> {
    const operations = Array.from({ length: 12 }, (_, at) => {
      const Key = `${PREFIX}${this.random.below(KEYS)}`;
      return { KV: at < 2 ? { Verb: "delete", Key } : { Verb: "set", Key, Value: btoa(String(this.moment())) } };
    });
    await this.ask(this.anyNode(), "PUT", "/v1/txn", JSON.stringify(operations));
  }

  async #read(): Promise<void> {
    const node = this.anyNode();
    const target = `/v1/kv/${PREFIX}?recurse${this.pick(["", "&stale", "&consistent"])}`;
    const reply = await this.ask(node, "GET", target);
    if (typeof reply === "string" || reply.status !== 200) return;
    const found = digest(rowsOf(reply));
    const wanted = this.#reference.answerAt(this.name, indexOf(reply));
    if (found !== wanted)
      this.sim.fail(RULE, `${node.name}: ${target} at ${indexOf(reply)} gave ${found}, not ${wanted}`);
    this.#compared += 1;
  }

  finish(sim: Sim): void {
    if (this.#compared === 0) sim.fail(RULE, "no list was compared");
  }
}
