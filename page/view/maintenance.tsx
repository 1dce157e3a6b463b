// The button that starts or ends maintenance for a node or an instance, at the agent that owns it.
import { agent, isObject, onNode } from "../data/agent.ts";
import { toggleMaintenance } from "../data/maintenance.ts";
import { datacenter } from "../data/place.ts";
import { canWrite } from "../data/rights.ts";
import { token } from "../data/settings.ts";
import { catalog } from "../data/store.ts";
import { type NodeWithInstances, type InstanceOnNode, statusOfCheck } from "../../src/causes/catalog.ts";
import { outagesWithout } from "../../src/causes/problems.ts";
import { URL_NODE } from "../../src/types/url-node.ts";
import { shellWord, someOf } from "../model/words.ts";
import { ask, closeDialog, dialog, Dialog } from "./dialog.tsx";
import { Button, Copy } from "./parts.tsx";

export function Maintenance({ of }: { of: InstanceOnNode | NodeWithInstances }) {
  const instance = "id" in of ? of : null;
  const [name, node] = "id" in of ? [of.id, of.node] : [of.name, of.name];
  const current = of.checks.find((check) => statusOfCheck(check) === "maintenance");
  const isUrl = instance !== null && node === URL_NODE;
  // Only a live agent can do it, or the servers for their URLs. External nodes have none, and no agent owns the service
  // "consul".
  const hasAgent =
    isObject(node) ||
    (isUrl && datacenter.value === agent.value?.Datacenter) ||
    catalog.value.nodes
      .get(node.toLowerCase())
      ?.checks.some(({ CheckID, Status }) => CheckID === "serfHealth" && Status === "passing");
  if (
    !hasAgent ||
    instance?.service === "consul" ||
    !(instance ? canWrite("service", instance.service) : canWrite("node", node))
  )
    return null;

  const change = (reason = ""): Promise<void> => toggleMaintenance({ node, id: instance?.id ?? "" }, current, reason);
  const showCommand = (): void => {
    dialog.value = (
      <Dialog label="Maintenance">
        <h2>Run this command on {node}</h2>
        <p class="dim">The agent that serves this web UI cannot forward the request to that node.</p>
        <p>
          <Copy
            text={`${agent.value?.isConsul ? "consul" : "proconsul"} maint ${current ? "-disable" : "-enable"}${instance ? ` -service=${shellWord(name)}` : ""}`}
          />
        </p>
        <div class="actions">
          <Button run={closeDialog}>Close</Button>
        </div>
      </Dialog>
    );
  };
  const start = (): void => {
    const stranded = outagesWithout("id" in of ? [of] : of.instances, catalog.value);
    ask({
      title: `Put ${name} into maintenance`,
      text:
        (instance
          ? `It keeps running${isUrl ? "" : onNode(node)}, but gets no traffic.`
          : "Its instances keep running, but get no traffic.") +
        ((agent.value?.ACLs || token) && !isObject(node) && !isUrl
          ? ` The agent on ${node} receives your token, and keeps it until maintenance ends.`
          : ""),
      field: { label: "Reason", value: "" },
      children: stranded.length > 0 && (
        <p class="note bad">No instance of {someOf(stranded, "services")} will then get traffic.</p>
      ),
      verb: "Start maintenance",
      run: change,
    });
  };
  // Consul ignores `?node=`, and would put its own node into maintenance.
  const canForward = !agent.value?.isConsul && datacenter.value === agent.value?.Datacenter;
  return (
    <Button shortcut="m" run={canForward ? (current ? change : start) : showCommand}>
      {current ? `End maintenance${canForward ? "" : "…"}` : "Maintenance…"}
    </Button>
  );
}
