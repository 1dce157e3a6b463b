// The failover layer, for a client that has `addresses` (docs/failover.md). It makes a `FailoverCall` of each request.
// It also looks for a server with a leader, if the one in use has lost its own.
import type { InLane } from "../budget/budget.ts";
import { answererOf } from "../budget/queue.ts";
import { type Clock, isEdgeRuntime, systemClock } from "../clock.ts";
import { processWide, type Sharer } from "../process-wide.ts";
import { ANSWER_MS, CUT_OFF_MS, HEDGE_MS, OWED_MS, SILENCE_MS } from "../retries-and-timeouts.ts";
import { urlOf } from "../address.ts";
import type { Carrier } from "../transport.ts";
import { type Optional, withDefaults } from "../with-defaults.ts";
import { AddressList } from "./address-list.ts";
import { FailoverCall } from "./call.ts";
import { EdgeWindow } from "./edge-window.ts";
import { RetryBudget } from "./retry-budget.ts";
import { Slots } from "./slots.ts";
import { formOf } from "./verdict.ts";

/** What the transport, locks and registrations use of the layer. */
export interface Failover extends Carrier {
  /** In the given order, each with its scheme. */
  readonly addresses: readonly string[];
  /** Where a new call would go. In a Worker, call it only within a request. */
  current(): string;
  /** Makes the client move on, if it still uses this address. */
  failed(address: string): void;
}

/** Returns the options of a request that goes only to this one of `Failover.addresses`. It reports no failure. */
export const atAddress = <const O extends object>(onlyAt: string, options: O): O => ({ ...options, onlyAt });

type Options = Sharer & {
  addresses?: readonly string[] | undefined;
  datacenter?: string;
  concurrency?: number;
  clock?: Optional<Clock>;
};

/** Returns the layer for these options, or undefined without `addresses`. @throws TypeError if they are invalid */
export function failoverOf(options: Options): Failover | undefined {
  const given = options.addresses;
  if (!given) return;
  if (options.address) throw new TypeError("give only one of the options address and addresses");
  if (!Array.isArray(given) || !given.length || !given.every((each) => typeof each === "string" && each.trim()))
    throw new TypeError('addresses must be a list of one or more addresses, such as ["https://a.example.com:8501"]');
  const addresses = [...new Set(given.map((each: string) => urlOf(each.trim())))];
  const base = `${addresses.join()}/v1/`;
  const clock: Clock = withDefaults(systemClock, options.clock);
  // A client that is made for each request need not find the dead server again.
  const { list, slots, budget } = processWide(options, `failover ${base}`, () => ({
    list: new AddressList(addresses, clock),
    slots: new Slots(clock),
    budget: new RetryBudget(),
  }));
  return {
    base,
    addresses,
    current: () => list.current().url,
    failed: (url) => list.all.forEach((each) => each.url === url && list.failed(each)),
    locate: (url, address = list.current().url) => `${address}/v1/${url.slice(base.length)}`,
    async seekLeader(transport, { datacenter, token, background, signal }) {
      if (clock.now() < list.seekAt) return;
      list.seekAt = clock.now() + ANSWER_MS;
      const isEdge = isEdgeRuntime();
      const limit = isEdge ? { signal, silenceMs: HEDGE_MS } : { silenceMs: OWED_MS };
      const common = { datacenter, token, background, ...limit, consistency: "stale", lane: "background" } as const;
      // These report no failure. If no server has a leader, the client must stay with the one that still answers.
      const asked = list.all.map(async (address) => {
        const answer = await transport.read("session/node/-", atAddress(address.url, common));
        return answer.knownLeader && answer.lastContactMs <= CUT_OFF_MS ? address : Promise.reject(answer);
      });
      const search = Promise.any(asked).then(
        (address) => list.escapeTo(address),
        () => {},
      );
      // At the edge, the search would end with the request that began it, so that request waits.
      if (isEdge) await search;
    },
    carry(request, ready, silenceMs, sleep) {
      const {
        datacenter = options.datacenter ?? "",
        lane,
        // Requests under "agent/" go to the first address. Every process must mean the same agent by them, and a
        // `leave` must not go on to the next.
        onlyAt = request.path.startsWith("agent/") ? addresses[0] : undefined,
      }: InLane & { datacenter?: string; onlyAt?: string } = request.options ?? {};
      return new FailoverCall({
        list,
        slots,
        budget,
        window:
          isEdgeRuntime() && answererOf(request) === "leader"
            ? processWide(options, `window ${lane} ${datacenter}`, () => new EdgeWindow(options.concurrency))
            : undefined,
        clock,
        sleep,
        request,
        ready,
        target: ready.url.slice(base.length),
        datacenter,
        form: formOf(request),
        only: list.all.find(({ url }) => url === onlyAt),
        retryForMs: Math.min(silenceMs, SILENCE_MS),
        isBackground: !!lane,
      });
    },
  };
}
