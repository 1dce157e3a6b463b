// A model of how Envoy takes resources: it warms clusters and listeners, and acknowledges clusters only when all are
// warm. https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol#resource-warming
import { byKind, type Item, type Offer, type Reference } from "../../../../src/features/mesh/xds/offer.ts";
import type { ResourceKind } from "../../../../src/features/mesh/xds/resources/source.ts";
import type { StreamEffect, StreamRequest } from "../../../../src/features/mesh/xds/stream-machine.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { fnv1a64 } from "../../../../src/util/fnv.ts";

export type Response = Extract<StreamEffect, { type: "send" }>;

/** An item from text such as "route r 2 cluster:a cluster:b": kind, name, revision and what it uses. */
export function item(json: string): Item {
  const [kind, name, , ...rest] = json.split(" ") as [ResourceKind, string, ...string[]];
  const uses = rest.map((each) => each.split(":")).map(([used, its]) => ({ kind: used, name: its }) as Reference);
  const bytes = utf8(json);
  const marks = { isStandIn: json.includes("stand-in"), isIncomplete: json.includes("incomplete") };
  return { kind, name, json, bytes, uses, ...marks, hash: Number(fnv1a64(bytes) >> 12n) };
}

export function offerOf(texts: readonly string[], more: Partial<Offer> = {}): Offer {
  const all = texts.map(item);
  const items = byKind((kind) => new Map(all.filter((each) => each.kind === kind).map((each) => [each.name, each])));
  return { items, lacking: [], whole: "known", ...more };
}

const usedBy = (items: Iterable<Item>, kind: ResourceKind): string[] => [
  ...new Set([...items].flatMap(({ uses }) => uses.filter((used) => used.kind === kind).map(({ name }) => name))),
];

export class ModelEnvoy {
  readonly outbox: StreamRequest[] = [];
  readonly active = byKind(() => new Map<string, Item>());
  readonly warming = byKind(() => new Map<string, Item>());
  readonly #last = byKind(() => ({ version: "", nonce: "", names: "", isOwed: false }));

  constructor() {
    this.#ask("cluster", []);
    this.#ask("listener", []);
  }

  take({ kind, version, nonce, items }: Response): void {
    Object.assign(this.#last[kind], { version, nonce, isOwed: true });
    const active = this.active[kind];
    const warming = this.warming[kind];
    if (kind === "cluster" || kind === "listener") {
      for (const held of [active, warming])
        for (const name of held.keys()) if (!items.some((each) => each.name === name)) held.delete(name);
      for (const each of items) {
        if ((warming.get(each.name) ?? active.get(each.name))?.hash === each.hash) continue;
        warming.delete(each.name);
        (each.uses.some((used) => used.kind !== "cluster") ? warming : active).set(each.name, each);
      }
    } else
      for (const each of items) {
        active.set(each.name, each);
        const owner = kind === "route" ? "listener" : "cluster";
        for (const cold of this.warming[owner].values())
          if (usedBy([cold], kind).includes(each.name) && this.warming[owner].delete(cold.name))
            this.active[owner].set(cold.name, cold);
      }
    for (const [owned, owner] of [
      ["endpoints", "cluster"],
      ["route", "listener"],
    ] as const) {
      const names = usedBy([...this.active[owner].values(), ...this.warming[owner].values()], owned).sort();
      for (const name of this.active[owned].keys()) if (!names.includes(name)) this.active[owned].delete(name);
      if (this.#last[owned].isOwed || names.join() !== this.#last[owned].names) this.#ask(owned, names);
    }
    if (this.#last.listener.isOwed) this.#ask("listener", []);
    if (this.#last.cluster.isOwed && this.warming.cluster.size === 0) this.#ask("cluster", []);
  }

  /** The clusters to which it would send traffic, but that it does not have. */
  get brokenPaths(): string[] {
    const listeners = [...this.active.listener.values()];
    const routes = usedBy(listeners, "route").map((name) => this.active.route.get(name)!);
    return usedBy([...listeners, ...routes], "cluster").filter((name) => !this.active.cluster.has(name));
  }

  #ask(kind: ResourceKind, names: string[]): void {
    const { version, nonce } = Object.assign(this.#last[kind], { names: names.join(), isOwed: false });
    this.outbox.push({ kind, names, version, nonce, rejection: null });
  }
}
