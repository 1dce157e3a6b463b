// Adds and removes the instances that are URLs, and helps with the first service.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { addressOf, type InstanceOnNode, type ServiceRow } from "../../src/causes/catalog.ts";
import { registerUrl, type SendUrl } from "../../src/client/discovery/url-service.ts";
import { agent, apiAddress, get, isObject, put } from "../data/agent.ts";
import { useDatacenters } from "../data/cluster.ts";
import { copy, notify } from "../data/notices.ts";
import { datacenter } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { canWrite } from "../data/rights.ts";
import { recall, token } from "../data/settings.ts";
import { catalog } from "../data/store.ts";
import { registrationCode, urlFault } from "../model/urls.ts";
import { shellWord } from "../model/words.ts";
import { Ask, closeDialog, dialog, Dialog } from "./dialog.tsx";
import { Bar, Button, Copy, Empty } from "./parts.tsx";
import { Missing, readRule } from "./sign-in.tsx";

const deregister = (id: string): Promise<unknown> => put(`agent/service/deregister/${encodeURIComponent(id)}`);

async function add(name: string, url: string, checkPath: string): Promise<void> {
  const fault = urlFault(name, url, checkPath);
  if (fault) throw new Error(fault);
  const twice = new Error(`${name} already has this URL. Nothing was changed.`);
  const [listed, local] = await Promise.all([
    get<{ Service: ServiceRow }[]>(`health/service/${encodeURIComponent(name)}`).catch(() => []),
    get<Record<string, ServiceRow>>("agent/services"),
  ]);
  const others = [...listed.map(({ Service }) => Service), ...Object.values(local)];
  const taken = new Set(others.map(({ ID }) => ID.toLowerCase()));
  let id = "";
  // The default ID is the same for /a/b and /a-b, and the catalog ignores its case. A registration would replace the
  // other.
  const registerService: SendUrl = async (service) => {
    const isSame = (other: ServiceRow | null): boolean =>
      other?.Service === name && addressOf(other) === addressOf(service);
    if (others.some(isSame)) throw twice;
    for (let copy = 1; id === ""; copy++) {
      const ID = service.ID + (copy > 1 ? `-${copy}` : "");
      const held = await get<ServiceRow | null>(`agent/service/${encodeURIComponent(ID)}`, {}, null);
      if (isSame(held)) throw twice;
      if (!held && !taken.has(ID.toLowerCase())) id = ID;
    }
    await put("agent/service/register", { "prefer-servers": true }, { ...service, ID: id });
  };
  await registerUrl(registerService, name, url, { checkPath });
  const done = `Added ${url} to ${name}`;
  notify(done, () => deregister(id).then(() => notify(`Undone: ${done}`)));
}

export function AddUrl({ service = "" }: { service?: string }) {
  const [fields, setFields] = useState({ name: service, url: "", path: "" });
  const field = (key: keyof typeof fields, label: string, example: string) => (
    <label class="stacked">
      {label}
      <input
        autofocus={key === (service ? "url" : "name")}
        autocapitalize="off"
        spellcheck={false}
        inputMode={key === "name" ? "text" : "url"}
        placeholder={example}
        value={fields[key]}
        onInput={({ currentTarget: { value } }) => setFields((old) => ({ ...old, [key]: value }))}
      />
    </label>
  );
  return (
    <Ask
      title="Add a URL"
      text="It is requested every 10 seconds, and gets traffic while it answers with a status from 200 to 299."
      verb="Add URL"
      run={() => add(fields.name.trim(), fields.url.trim(), fields.path.trim())}
    >
      {field("name", "Service name", "payments")}
      {field("url", "URL", "https://api.example.com/v2")}
      {field("path", "Path to check (optional)", "/health")}
    </Ask>
  );
}

/** The catalog only copies what an agent holds, so an instance with an agent must be removed there. */
export function RemoveUrl({ of: { id, node, service, address } }: { of: InstanceOnNode }) {
  type Check = { Node: string; ServiceID: string; Type?: string };
  const { Node: known, Datacenter, isConsul } = agent.value!;
  const read = useRead(service, async () => ({
    checks: await get<Check[]>(`health/checks/${encodeURIComponent(service)}`),
    Node: known ?? (isConsul ? undefined : (await get<{ Node?: string }>("internal/ui/self", { rights: true })).Node),
  }));
  const title = `Remove ${address} from ${service}`;
  if (read.value === undefined)
    return (
      <Cannot title={title}>
        <Missing of={read} what="its checks" rule={readRule("service", service)} />
      </Cannot>
    );
  const { checks, Node } = read.value;
  const isOwn = node === Node && datacenter.value === Datacenter;
  const hasAgent =
    isOwn || catalog.value.nodes.get(node.toLowerCase())?.checks.some(({ CheckID }) => CheckID === "serfHealth");
  if (hasAgent && checks.some((check) => check.Node === node && check.ServiceID === id && check.Type === "ttl"))
    return (
      <Cannot title={title}>
        <p>
          A program sends heartbeats for this instance, and would register it again. Stop that program, or put the
          instance into maintenance.
        </p>
      </Cannot>
    );
  if (!isOwn && hasAgent)
    return (
      <Cannot title={title}>
        <p>
          The agent on {node} holds this URL, and would register it again. Open that agent's web UI, or run this command
          there:
        </p>
        <p>
          <Copy text={`${isConsul ? "consul" : "proconsul"} services deregister -id=${shellWord(id)}`} />
        </p>
      </Cannot>
    );
  const remove = async (): Promise<void> => {
    if (isOwn) await deregister(id);
    else await put("catalog/deregister", {}, { Node: node, ServiceID: id, Datacenter: datacenter.value });
    notify(`Removed ${address} from ${service}`);
  };
  const source = isObject(node) ? "your code or CONFIG" : "your code or a configuration file";
  return (
    <Ask
      title={title}
      text={`It stops getting traffic, and its checks are removed. You cannot undo this. If ${source} registers it, remove it there too, or it will come back.`}
      verb="Remove URL"
      run={remove}
    />
  );
}

const Cannot = ({ title, children }: { title: string; children: ComponentChildren }) => (
  <Dialog label={title}>
    <h2>{title}</h2>
    {children}
    <div class="actions">
      <Button run={closeDialog}>Close</Button>
    </div>
  </Dialog>
);

const Code = ({ title, text }: { title: string; text: string }) => (
  <section aria-label={title}>
    <Bar title={title}>
      <Button run={() => copy(text, "the code")}>Copy code</Button>
    </Bar>
    <pre class="output">{text}</pre>
  </section>
);

/** What stands in place of the services while there are none. */
export function FirstService() {
  const { Sleeps, ACLs, Datacenter } = agent.value!;
  const variable = Sleeps && token && !ACLs ? "PROCONSUL_TOKEN" : ACLs ? "CONSUL_HTTP_TOKEN" : "";
  // `proconsul ui` serves only this browser, so a program cannot use its address.
  const isProxied = recall("pass") !== "";
  // A Worker's datacenters share one address.
  const named = useDatacenters().length > 1 && Sleeps ? Datacenter : "";
  const code = registrationCode(isProxied ? "http://127.0.0.1:8500" : apiAddress(), variable, named);
  if (datacenter.value !== Datacenter)
    return <Empty>There are no services. To add one, open the web UI of an agent in {datacenter.value}.</Empty>;
  return (
    <div class="empty first">
      <p>Your services appear here once they are registered. A service can be a URL, or a process that you run.</p>
      {canWrite("service") && (
        <Button kind="primary" run={() => (dialog.value = <AddUrl />)}>
          Add a URL…
        </Button>
      )}
      <div>
        <Code title="Register a URL" text={code.url} />
        <Code title="Register a running process" text={code.process} />
      </div>
      <p>
        {isProxied && "Change the first address to your datacenter's. "}
        {variable && `Set ${variable} in the program's environment. `}
        Give a process the address at which its callers can reach it.
      </p>
      {!Sleeps && <Copy text="proconsul services register -name=web -port=8080" />}
    </div>
  );
}
