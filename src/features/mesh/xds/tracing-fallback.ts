// Only Envoy knows whether tracing is valid: it depends on the clusters of the bootstrap, and on rules of each tracer.
// A fault makes it reject the whole listener. So such listeners are sent again without tracing.
import type { Work } from "../../../util/interruptible-work.ts";
import type { Item, Offer } from "./offer.ts";
import { LISTENER_TRACING } from "./resources/raw-json.ts";
import { USUAL_TRACING } from "./resources/sidecar/listeners.ts";
import type { RuleProblem, XdsResource } from "./resources/source.ts";

const USUAL = JSON.stringify(USUAL_TRACING);
const REASON_CHARS_MAX = 400;
/** In Envoy's reason, each rejected listener has a line. Lines that match this have nothing to do with tracing. */
const OF_ADDRESS = /cannot bind|duplicate address/;

type Body = { filter_chains: { filters: { typed_config?: { tracing?: unknown } }[] }[] };

/** Returns a listener without its tracing, and the tracing as JSON text, which is undefined for a TCP listener. */
function split({ json }: Item): { body: Body; tracing: string | undefined } {
  const body = JSON.parse(json) as Body;
  const proxy = body.filter_chains[0]?.filters.at(-1)?.typed_config ?? {};
  const tracing = JSON.stringify(proxy.tracing) as string | undefined;
  delete proxy.tracing;
  return { body, tracing };
}

/**
 * The part of Envoy's reason that is worth showing. Envoy puts a dump of the whole filter before the rule that was
 * broken.
 */
function gistOf(reason: string): string {
  const rule = /Proto constraint validation failed.*/.exec(reason)?.[0];
  return (rule ?? reason.split("\n").find((line) => !OF_ADDRESS.test(line))!).slice(0, REASON_CHARS_MAX);
}

interface Refusal {
  /** The tracing that the rejected listeners had, as text. */
  readonly tracings: ReadonlySet<string>;
  readonly problem: RuleProblem;
  /** The listeners that it holds for. When they change, tracing gets another try, since the cause may be another. */
  hashes?: string;
  readonly replacements: Map<string, Item>;
}

/** The tracing that one sidecar has rejected. */
export class TracingFallback {
  readonly #hasOwnTracer: boolean;
  #refusal: Refusal | null = null;

  /** @param hasOwnTracer true if the bootstrap has one. Envoy checks that only in the listeners that use it. */
  constructor(hasOwnTracer: boolean) {
    this.#hasOwnTracer = hasOwnTracer;
  }

  /** For `xds status`, while tracing is left out. */
  get problems(): RuleProblem[] {
    return this.#refusal === null ? [] : [this.#refusal.problem];
  }

  /** Takes the listeners of a rejected response. Returns true if the next offer will leave their tracing out. */
  rejected(listeners: Iterable<Item>, reason: string): boolean {
    if (reason.split("\n").every((line) => line === "" || OF_ADDRESS.test(line))) return false;
    const all = Array.from(listeners, (item) => split(item).tracing ?? []).flat();
    const tracings = new Set(all.filter((tracing) => this.#hasOwnTracer || tracing !== USUAL));
    if (tracings.size === 0) return false;
    const ofListeners = all.some((tracing) => tracing !== USUAL) ? [LISTENER_TRACING] : [];
    const keys = [...ofListeners, ...(this.#hasOwnTracer ? ["envoy_tracing_json"] : [])].join(" or ");
    const message = `Tracing is left out, because Envoy rejected the listeners with ${keys}: ${gistOf(reason)}`;
    this.#refusal = { tracings, problem: { effect: "warning", message }, replacements: new Map() };
    return true;
  }

  /** Returns the offer without the rejected tracing. */
  *apply(offer: Offer, encode: (resource: XdsResource, last: Item | undefined) => Work<Item>): Work<Offer> {
    const refusal = this.#refusal;
    if (refusal === null) return offer;
    const offered = [...offer.items.listener.values()];
    const hashes = offered.map(({ hash }) => hash).join();
    const { tracings, replacements } = refusal;
    if (refusal.hashes === undefined) {
      refusal.hashes = hashes;
      for (const item of offered) {
        const { name } = item;
        const { body, tracing = "" } = split(item);
        if (tracings.has(tracing)) replacements.set(name, yield* encode({ kind: "listener", name, body }, undefined));
      }
    }
    if (refusal.hashes === hashes && replacements.size > 0)
      return { ...offer, items: { ...offer.items, listener: new Map([...offer.items.listener, ...replacements]) } };
    // Another rejection may have come between the steps.
    if (this.#refusal === refusal) this.#refusal = null;
    return offer;
  }
}
