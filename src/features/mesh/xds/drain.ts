// Ends the connections that a sidecar accepted before its intentions took access away. Envoy checks a connection or a
// request only at its start, so they would stay open. But it drains a filter chain that is replaced. So each such
// change renames the public listener's filter chain, to `after_deny_1`, `after_deny_2` and so on.
//
// https://www.envoyproxy.io/docs/envoy/latest/intro/arch_overview/operations/draining
import { utf8 } from "../../../util/bytes.ts";
import { fnv1a64 } from "../../../util/fnv.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import type { ByKind, Item, Offer } from "./offer.ts";
import type { AdmittedSources, EnvoyJson, XdsResource } from "./resources/source.ts";
import type { Subscription } from "./subscription.ts";

const NOTE = /\.(\d{1,15})\.([\da-f]{0,16})$/;

/** The sidecars of one service share the object. */
const digests = new WeakMap<AdmittedSources, string>();

function digestOf(admitted: AdmittedSources): string {
  const { named, others } = admitted;
  const exceptions = (): unknown => [...named].filter(([, grant]) => grant !== others).sort();
  if (!digests.has(admitted)) digests.set(admitted, fnv1a64(utf8(JSON.stringify([others, exceptions()]))).toString(16));
  return digests.get(admitted)!;
}

/** True if some source may have lost something. Any change to `Permissions` counts. */
function takesAway(before: AdmittedSources, after: AdmittedSources): boolean {
  const loses = (was: AdmittedSources["others"], is: AdmittedSources["others"]): boolean =>
    was !== is && was !== false && is !== true;
  const sourceLoses = (name: string): boolean =>
    loses(before.named.get(name) ?? before.others, after.named.get(name) ?? after.others);
  return loses(before.others, after.others) || [...before.named.keys(), ...after.named.keys()].some(sourceLoses);
}

/**
 * The count of one sidecar. Envoy keeps it in the version of its listeners, with a digest of the intentions. So a new
 * stream drains only if they have changed in between, even after a restart of the agent.
 */
export class DrainCount {
  /** True while a drain waits for Envoy to accept the new intentions. Until then, a denied client could come back. */
  isDue = false;
  #count: number;
  #digest: string;
  #admitted: AdmittedSources | null = null;
  #renamed: { from: Item; count: number; item: Item } | undefined;

  /** @param version that of the stream's first request for listeners. */
  constructor(version: string) {
    const [, count = "0", digest = ""] = NOTE.exec(version) ?? [];
    this.#count = Number(count);
    this.#digest = digest;
  }

  /** Returns the offer with the count in its public listener. */
  *apply(
    offer: Offer,
    admitted: AdmittedSources | null,
    subscriptions: ByKind<Subscription>,
    encode: (resource: XdsResource, last: Item | undefined) => Work<Item>,
  ): Work<Offer> {
    const guarded = [...offer.items.listener.values()].find(({ uses }) =>
      uses.some(({ kind }) => kind === "extension"),
    );
    if (admitted !== null && admitted !== this.#admitted) this.#take(admitted);
    const isAnswered = ({ kind, name }: Item["uses"][number]): boolean => {
      const own = subscriptions[kind];
      const item = offer.items[kind].get(name);
      return kind === "cluster" || item === undefined || own.has(item) || own.hasRejected(item);
    };
    if (this.isDue && admitted !== null && (guarded?.uses.every(isAnswered) ?? true)) {
      this.isDue = false;
      this.#count++;
      this.#digest = digestOf(admitted);
    }
    const listenerNote = `.${this.#count}.${this.#digest}`;
    if (guarded === undefined || this.#count === 0) return { ...offer, listenerNote };
    if (this.#renamed?.from !== guarded || this.#renamed.count !== this.#count) {
      const body = JSON.parse(guarded.json) as { filter_chains: EnvoyJson[] };
      body.filter_chains = body.filter_chains.map((chain) => ({ ...chain, name: `after_deny_${this.#count}` }));
      const item = yield* encode({ kind: "listener", name: guarded.name, body }, this.#renamed?.item);
      this.#renamed = { from: guarded, count: this.#count, item };
    }
    const listener = new Map(offer.items.listener).set(guarded.name, this.#renamed.item);
    return { ...offer, items: { ...offer.items, listener }, listenerNote };
  }

  #take(admitted: AdmittedSources): void {
    const before = this.#admitted;
    const digest = digestOf(admitted);
    this.isDue ||= before === null ? this.#digest !== "" && this.#digest !== digest : takesAway(before, admitted);
    this.#admitted = admitted;
    // If the stream breaks now, the old digest makes the next one drain.
    if (!this.isDue) this.#digest = digest;
  }
}
