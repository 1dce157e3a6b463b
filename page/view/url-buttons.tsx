// The buttons that add and remove a URL. Their forms are fetched on demand.
import { type InstanceOnNode, isUrl } from "../../src/causes/catalog.ts";
import { agent } from "../data/agent.ts";
import { datacenter } from "../data/place.ts";
import { isOnline } from "../data/reads.ts";
import { canWrite, useTokenWrites, whyReadOnly } from "../data/rights.ts";
import { showOnDemand } from "./on-demand.tsx";
import { Button } from "./parts.tsx";

/** The agent that serves the page takes the URL, so it must be of this datacenter. */
export function AddUrlButton({ service }: { service?: string }) {
  const writesSome = useTokenWrites()?.WritesServices && isOnline.value && whyReadOnly.value === "";
  const mayAdd = canWrite("service", service) || (service === undefined && writesSome);
  return datacenter.value === agent.value?.Datacenter && mayAdd ? (
    <Button run={() => showOnDemand(({ AddUrl }) => <AddUrl service={service} />)}>Add a URL…</Button>
  ) : null;
}

export const RemoveUrlButton = ({ of }: { of: InstanceOnNode }) =>
  isUrl(of.address) && canWrite("service", of.service) ? (
    <Button run={() => showOnDemand(({ RemoveUrl }) => <RemoveUrl of={of} />)}>Remove…</Button>
  ) : null;
