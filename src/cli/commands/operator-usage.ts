// `operator usage instances`: https://developer.hashicorp.com/consul/commands/operator/usage
import { CliError, type CliCommand } from "../command.ts";
import { failed } from "../error-text.ts";
import { wideColumns } from "../table.ts";

interface Usage {
  datacenter: string;
  Nodes: number;
  Services: number;
  BillableServiceInstances: number;
  ConnectServiceInstances: Record<string, number> | null;
}
type Row = readonly [datacenter: string, ...cells: (string | number)[]];

const instances: CliCommand = {
  name: "operator usage instances",
  synopsis: "Counts nodes, services and service instances",
  help: `"Billable" is Consul's word for all instances except proxies, gateways and
the servers' own service.`,
  flags: [
    { name: "all-datacenters", type: "bool", usage: "Count in all known datacenters." },
    { name: "billable", type: "bool", usage: "Show only billable instances and nodes." },
    { name: "connect", type: "bool", usage: "Show only the instances of the service mesh." },
  ],
  http: "datacenter",
  async run(call) {
    const { flags } = call;
    if (flags.bool("billable") && flags.bool("connect"))
      throw new CliError("Cannot specify both -billable and -connect");
    const global = flags.bool("all-datacenters");
    const { operator } = await call.client();
    const { value } = await operator.usage({ ...call.reads, global }).catch(failed("Error fetching usage information"));
    const all = sorted(value.Usage).map(([datacenter, counts]) => ({ ...counts, datacenter }) as Usage);
    const sections = [
      ...(flags.bool("connect") ? [] : billable(all, global)),
      ...(flags.bool("billable") ? [] : [mesh(all, global)]),
    ];
    call.print(sections.join("\n\n"));
    return 0;
  },
};

/** The group and its one command. */
export const operatorUsage: readonly CliCommand[] = [
  { name: "operator usage", synopsis: "Counts what the catalog holds" },
  instances,
];

function billable(all: readonly Usage[], global: boolean): string[] {
  const services = all.map((each): Row => [each.datacenter, each.Services, each.BillableServiceInstances]);
  const nodes = all.map((each): Row => [each.datacenter, each.Nodes]);
  const totals = all.map((each) => `${each.datacenter} Billable Service Instances: ${each.BillableServiceInstances}`);
  return [
    [`Billable Service Instances Total: ${total(services, 2)}`, ...totals].join("\n"),
    `Billable Services\n${table(["Services", "Service instances"], services, global)}`,
    `Nodes\n${table(["Count"], nodes, true)}`,
  ];
}

function mesh(all: readonly Usage[], global: boolean): string {
  const rows = all.flatMap((each) =>
    sorted(each.ConnectServiceInstances ?? {}).map((pair): Row => [each.datacenter, ...pair]),
  );
  return `Connect Services\n${table(["Type", "Service instances"], rows, global)}`;
}

/** @param byDatacenter shows the datacenters and a row of totals */
function table(headings: readonly string[], rows: readonly Row[], byDatacenter: boolean): string {
  const cells = [["Datacenter", ...headings], ...rows.map((row) => row.map(String))];
  if (!byDatacenter) return wideColumns(cells.map((row) => row.slice(1)));
  return wideColumns([...cells, [], ["Total", ...headings.map((_, at) => total(rows, at + 1))]]);
}

/** The sum of a column, or "" if it holds text. */
const total = (rows: readonly Row[], column: number): string =>
  typeof rows[0]?.[column] === "string" ? "" : String(rows.reduce((sum, row) => sum + Number(row[column]), 0));

const sorted = <T>(map: Readonly<Record<string, T>>): [string, T][] =>
  Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1));
