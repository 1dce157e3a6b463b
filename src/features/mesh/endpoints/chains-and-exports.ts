// Compiled chains: https://developer.hashicorp.com/consul/api-docs/discovery-chain.
import { everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { Shown } from "../../../endpoint/wide-reads.ts";
import { joined, type StoreRead } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { configEntryTopic, configKindTopic } from "../../../state/tables/config.ts";
import { finish, type Work } from "../../../util/interruptible-work.ts";
import { type ChainRequest, compileChainInSteps } from "../config-entry/chain-compiler.ts";
import { chainRows, visitReach } from "../config-entry/chain-reach.ts";
import { CHAIN_KINDS } from "../config-entry/chain-rules.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import { textSize } from "../config-entry/text-size.ts";

/**
 * The most entries that a blocking query on a chain watches one by one. More would take too long, so beyond this a
 * change to any entry of those kinds wakes it.
 */
const TOPICS_MAX = 8192;
/** A topic counts once more for each of this many characters. */
const TOPIC_CHARS = 256;

/** The compiled discovery chain of a service. Only a write to an entry that it may read wakes it. */
export const discoveryChain: QueryEndpoint<ChainRequest, object> = {
  kind: "query",
  name: "mesh.discovery-chain",
  gateway: { route: "/v1/discovery-chain/*", subject: "service" },
  needs: ({ service }, state) =>
    ["service-defaults", "service-resolver", "service-router", "service-splitter"].flatMap((kind) =>
      storedEntryNeeds(state, kind, service, "read"),
    ),
  visible: everything,
  run(state, request) {
    const read = chainRead(state, request);
    return { ...read, value: finish(read.value).value };
  },
  wide: {
    isSameForAll: true,
    rows: (state, request, max) =>
      chainRows((...key) => state.configEntry(...key).value, request.service, textSize(request), max),
    read: chainRead,
  },
  key: (request) => keyOf("mesh.discovery-chain", JSON.stringify(request)),
};

function chainRead(state: StateStore, request: ChainRequest): StoreRead<Work<Shown<object>>> {
  const view = state.configSnapshot();
  const ips = state.virtualIp(request.service);
  const read: string[] = [];
  let count = 0;
  const isNarrow = visitReach(view, request.service, (kind, name) => {
    read.push(configEntryTopic(kind, name));
    return (count += 1 + Math.floor(name.length / TOPIC_CHARS)) <= TOPICS_MAX;
  });
  const topics = [...new Set(isNarrow ? read : [...CHAIN_KINDS].map(configKindTopic))];
  function* work(): Work<Shown<object>> {
    const chain = yield* compileChainInSteps(request, view);
    const addresses = ips.value && { AutoVirtualIPs: [ips.value.Address], ManualVirtualIPs: ips.value.Manual };
    return { value: { Chain: { ...chain, ...addresses } }, isFiltered: false };
  }
  const index = topics.reduce((most, topic) => Math.max(most, state.topicIndex(topic)), 1);
  return joined(work(), ips, { value: null, index, topics });
}
