// `xds status` and `xds show`: what Envoy and gRPC clients were sent, and what they made of it. Not in Consul.
import { count, duration } from "../../../causes/words.ts";
import { type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { attempt } from "../../../cli/error-text.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { formatFlag, wantsJson } from "../../../cli/format-flag.ts";
import { columns } from "../../../cli/table.ts";
import type { XdsClient, XdsClientSummary, XdsProblem, XdsServiceStatus, XdsState } from "../../../types/xds.ts";
import { xdsBootstrap } from "./xds-bootstrap.ts";

const HEAD = ["ID", "Name", "Kind", "Service", "Address", "Client", "Connected", "State"];

function cellsOf(call: Invocation, client: XdsClientSummary & { State: XdsState }): string[] {
  const { ID, Name, Kind, Service, Address, UserAgent, Since, State } = client;
  const age = `${duration(Math.max(0, call.io.wall() - Date.parse(Since)))} ago`;
  return [ID, Name, Kind, Service, Address, UserAgent, age, State].map((cell) => printableLine(cell || "-"));
}

const errorsOf = ({ Resources }: XdsClient): string[] =>
  Resources.filter(({ Error }) => Error !== "").map(({ Kind, Error }) => `${Kind}: ${Error}`);

function printTrouble(call: Invocation, who: string, errors: string[], problems: XdsProblem[]): void {
  if (errors.length + problems.length > 0) call.print(`\n${printableLine(who)}:`);
  for (const error of errors) call.printRow(`  rejected ${error.trim()}`);
  for (const { Effect, Message } of problems) call.printRow(`  ${Effect}: ${Message}`);
}

const isBad = ({ State, Problems }: { State: XdsState; Problems: XdsProblem[] }): boolean =>
  State === "rejected" || Problems.some(({ Effect }) => Effect === "denied");

function printClients(call: Invocation, clients: XdsClient[]): void {
  if (clients.length === 0) return call.warn("This agent has no xDS clients that the token may see.");
  call.print(columns([HEAD, ...clients.map((client) => cellsOf(call, client))]));
  for (const each of clients) printTrouble(call, `${each.ID} (${each.Name})`, errorsOf(each), each.Problems);
}

function printService(call: Invocation, { Agents, Asked, NotAsked }: XdsServiceStatus): void {
  const rows = Agents.flatMap(({ Node, Clients }) =>
    Clients.map((each) => [printableLine(Node), ...cellsOf(call, each)]),
  );
  if (rows.length > 0) call.print(columns([["Node", ...HEAD], ...rows]));
  else call.warn(`No xDS client of this service was found at ${count(Asked, "agent", "agents")}.`);
  for (const { Node, Status, Error, Clients, Omitted } of Agents) {
    for (const { ID, Name, Errors, Problems } of Clients)
      printTrouble(call, `${ID} (${Name}) at ${Node}`, Errors, Problems);
    if (Status === "no-answer") call.warn(`${Node} did not answer: ${Error}`);
    if (Omitted > 0) call.warn(`${Node} has ${count(Omitted, "more client", "more clients")}.`);
  }
  if (NotAsked > 0) call.warn(`${count(NotAsked, "agent was", "agents were")} not asked. Ask for one with -node.`);
}

const status: CliCommand = {
  name: "xds status",
  synopsis: "Lists the xDS clients, and what they have accepted or rejected",
  help: `Lists this agent's sidecars and gRPC clients, then their rejections and the rules
that they do not obey. It needs agent:read. With -service, it asks every agent of
the datacenter for that service's sidecars and callers. The exit code is 2 if a
client has rejected something, or denies traffic because of a problem.`,
  http: "datacenter",
  flags: [
    { name: "service", type: "string", placeholder: "name", usage: "Show this service's clients at all agents." },
    { name: "node", type: "string", placeholder: "name", usage: "With -service, ask only this node's agent." },
    formatFlag,
  ],
  async run(call) {
    const isJson = wantsJson(call.flags);
    const service = call.flags.string("service");
    const node = call.flags.string("node") || undefined;
    if (service === "" && node !== undefined) throw new UsageError("-node needs -service");
    if (service === "") call.requireOneAgent("xds status without -service");
    const { agent } = await call.client();
    const { value } = await attempt<{ value: XdsClient[] | XdsServiceStatus }>("Failed to list the xDS clients", () =>
      service === "" ? agent.xdsClients() : agent.xdsService(service, { node }),
    );
    if (isJson) call.print(JSON.stringify(value, null, 4));
    else if (Array.isArray(value)) printClients(call, value);
    else printService(call, value);
    return (Array.isArray(value) ? value : value.Agents.flatMap(({ Clients }) => Clients)).some(isBad) ? 2 : 0;
  },
};

const show: CliCommand = {
  name: "xds show",
  synopsis: "Prints the resources that an xDS client was sent",
  operands: "[options] ID",
  help: `ID is the ID or the name of a client in "xds status". Certificates and private
keys are left out. It needs agent:write.`,
  http: "agent",
  flagsAnywhere: true,
  flags: [formatFlag],
  async run(call) {
    const isJson = wantsJson(call.flags);
    const id = call.operand("ID");
    const { agent } = await call.client();
    const { value } = await attempt("Failed to read the xDS client", () => agent.xdsClient(id));
    if (isJson) call.print(JSON.stringify(value, null, 4));
    else {
      printClients(call, [value]);
      const kinds = value.Resources.map(({ Kind, Count, Version, State }) => [Kind, `${Count}`, Version || "-", State]);
      call.print(`\n${columns([["Resources", "Count", "Version", "State"], ...kinds])}`);
      for (const { Kind, Name, State, Body } of value.Sent)
        call.print(`\n${printableLine(`${Kind} ${Name} (${State})`)}\n${JSON.stringify(Body, null, 2)}`);
    }
    return 0;
  },
};

/** The group and its commands. */
export const xdsCommands: readonly CliCommand[] = [
  { name: "xds", synopsis: "Connects gRPC programs and Envoy, and shows what they were sent" },
  xdsBootstrap,
  show,
  status,
];
