// The checks that `doctor` makes of the agent that it asks, and of its machine: ports, settings, tokens, certificates,
// disk and memory. A check returns its findings. An empty list is a pass, and null leaves it out of the report.
import { describeExposure } from "../util/describe-exposure.ts";
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Fill, type TokenState, Unknown } from "./facts.ts";
import {
  configFile,
  createToken,
  DAY_MS,
  type Finding,
  RESTART,
  some,
  type CheckVerdict,
  WRANGLER_ENV,
} from "./finding.ts";
import { notLoaded } from "./memory-checks.ts";

/** A certificate in a file is reported once it has this many days left. */
const CERTIFICATE_DAYS = 30;
/** The same for an agent that `init` set up. It renews its certificate when 15 days are left. */
const MANAGED_DAYS = 10;
const CRITICAL_DAYS = 7;
const OPEN_FILES_MIN = 4096;
/** The used share of the disk from which it is reported. The next three are such shares too. */
const DISK_FULL = 0.9;
/** From 80%, V8 ends a process that spends most of its time collecting garbage. */
const HEAP_FULL = 0.7;
const MACHINE_FULL = 0.7;
const CRITICALLY_FULL = 0.95;
const MIB = 1024 * 1024;

const notTold = (what: string): CheckVerdict => [new Unknown(`This runtime does not report ${what}`)];
const partOf = ({ Used, Limit }: Fill): number => (Limit > 0 ? Used / Limit : 0);
const percent = (part: number): string => `${Math.floor(part * 100)}%`;

/** Ports that anybody on the network can use. */
export function ports({ Exposure }: AgentFacts): CheckVerdict {
  if (Exposure === null) return [new Unknown("A Worker has no ports: its own settings decide who may call it")];
  const open = describeExposure(Exposure);
  if (open === null) return [];
  const Remedy = `In this datacenter, set ${open.settings}. For a new one:`;
  return [{ Severity: "critical", Problem: open.problem, Remedy, Commands: ["proconsul init"] }];
}

/** Settings that seem to protect, but do not. Null if the agent names none. */
export function idleSettings({ IdleSettings }: AgentFacts): CheckVerdict | null {
  const Remedy = "Change the agent's configuration as it says, or remove the setting. Then restart the agent.";
  return (
    IdleSettings?.map((text) => ({ Severity: "warning", Problem: `${text}.`, Remedy, Commands: [RESTART] })) ?? null
  );
}

/** Changed settings that protect the agent or its data, but need a restart. Null if the agent names none. */
export function pendingRestart({ PendingProtections }: AgentFacts): CheckVerdict | null {
  if (PendingProtections === undefined) return null;
  const Problem = `The configuration has changed ${PendingProtections.join(", ")}, but the agent still runs as before.`;
  const Remedy = "Restart the agent. Or undo the change, and reload.";
  return [{ Severity: "critical", Problem, Remedy, Commands: [RESTART] }];
}

/** A Worker's secrets that could be guessed. Null for any other agent. */
export function workerSecrets({ WeakSecrets }: AgentFacts): CheckVerdict | null {
  const finding = (name: string): Finding => ({
    Severity: "critical",
    Problem: `The Worker's secret ${name} is short or repetitive, so anybody could guess it.`,
    Remedy: `Generate a random secret, and set it in the Worker's project. The old secret stops working at once, so update every client that uses it. ${WRANGLER_ENV}`,
    Commands: ["openssl rand -hex 32", `npx wrangler secret put ${forShell(name)}`],
  });
  return WeakSecrets?.map(finding) ?? null;
}

function token(kind: "agent" | "dns", state: TokenState, harm: string, agent: AgentFacts): CheckVerdict {
  // `Exposure` is null only on a Worker, which has no configuration files.
  const isKept = agent.KeepsTokens || agent.Exposure === null;
  const name = kind === "dns" ? "DNS token" : "agent token";
  if (state === "good" || state === "unused") return [];
  if (state === "unknown") return [new Unknown(`No server could resolve the ${name}`)];
  const fault = { missing: "is not set", invalid: "no longer resolves", weak: "lacks rights" }[state];
  return [
    {
      Severity: "critical",
      Problem: `The ${name} ${fault}, so ${harm}.`,
      Remedy: `Give the agent a new token.${isKept ? "" : " The last command keeps it through a reload and a restart."}`,
      Commands: [
        createToken(kind, agent),
        `proconsul acl set-agent-token ${kind} <SecretID>`,
        ...(isKept ? [] : [configFile(kind, agent)]),
      ],
    },
  ];
}

/** The token with which the agent writes its node. */
export const agentToken = (agent: AgentFacts): CheckVerdict =>
  token("agent", agent.Tokens.Agent, "the agent cannot update its node in the catalog", agent);

/** The token with which the agent answers DNS questions. */
export const dnsToken = (agent: AgentFacts): CheckVerdict =>
  token("dns", agent.Tokens.DNS, "DNS finds no services", agent);

/** Services and checks whose changes do not reach the catalog. */
export function registrations({ Unsynced = [], NotLoaded, Node, Exposure }: AgentFacts): CheckVerdict {
  if (NotLoaded === true) return [notLoaded(Node)];
  const [first] = Unsynced;
  if (first === undefined) return [];
  const names = some(Unsynced.map(({ Kind, ID }) => `${Kind} ${ID}`));
  // `Exposure` is null only on a Worker, which has no configuration files.
  const inSettings = Exposure === null ? "in CONFIG and deploy" : "in its file and reload";
  return [
    {
      Severity: "critical",
      Problem: `The agent cannot update the catalog for ${names}, so discovery keeps the last health that it knew, or drops an instance that fails. For ${first.ID}: ${first.Reason}`,
      Remedy: `A registration keeps the token that made it. Register it again with a token of its own, or change the token ${inSettings}. If a program registers itself, give it a new token with its former rights instead.`,
      Commands: [
        "proconsul acl token create -service-identity=<service>",
        "proconsul services register -token=<SecretID> <file>",
      ],
    },
  ];
}

/** Certificates and CAs that expire soon. */
export function certificates({ Certificates, TimeMs, Managed, Server, Datacenter, Domain }: AgentFacts): CheckVerdict {
  const domain = Domain === "consul" ? "" : ` -domain=${forShell(Domain)}`;
  const issue = `proconsul tls cert create ${Server ? "-server" : "-client"} -dc=${forShell(Datacenter)}${domain}`;
  return Certificates.flatMap(({ Kind, File, ExpiresMs }): Finding[] => {
    const days = (ExpiresMs - TimeMs) / DAY_MS;
    const renews = File === "";
    // A certificate from `auto_encrypt` or `auto_config` may be good for only an hour.
    if (days > (renews ? (Managed ? MANAGED_DAYS : 0) : CERTIFICATE_DAYS)) return [];
    const Severity = days <= CRITICAL_DAYS ? "critical" : "warning";
    const ends = `${days > 0 ? "expires" : "expired"} at ${new Date(ExpiresMs).toISOString().replace(/\.\d+/, "")}`;
    if (renews) {
      const Remedy =
        'Check the clock with "date -u" first. If it is right, the log says why. A client agent needs a server and its token. A restart makes the agent try at once.';
      const Problem = `The agent's certificate ${ends}, and has not been renewed.`;
      return [{ Severity, Problem, Remedy, Commands: [RESTART] }];
    }
    const isAuthority = Kind === "ca";
    return [
      {
        Severity,
        Problem: `The ${isAuthority ? "CA certificate" : "certificate"} in ${File} ${ends}.`,
        Remedy: isAuthority
          ? "Create a new CA in an empty folder, and add it to every agent's ca_file. Then give each agent a certificate from it, and reload after each step."
          : "Create a new certificate in the CA's folder, replace the old files with it and its key, and reload.",
        Commands: [...(isAuthority ? [`proconsul tls ca create${domain}`] : []), issue, "proconsul reload"],
      },
    ];
  });
}

/** What the last lock-out has left to do. A lock-out shuts out a compromised node by replacing the keys it knew. */
export function lockOut({ LockOut }: AgentFacts): CheckVerdict {
  if (LockOut === undefined) return [];
  const { Finished, Datacenter, Nodes, ReplacesAuthority, OutdatedFile, OpenTokens } = LockOut;
  const node = forShell(Nodes.at(-1) ?? "");
  const stolen = Nodes.length === 0 ? "" : ` -stolen=${node} -new-token-file=<the same file>`;
  if (!Finished)
    return [
      {
        Severity: "critical",
        Problem: "A lock-out has not finished. The old keys may still work, and no machine can join or renew.",
        Remedy: `Unless it is still running, repeat it at a server of ${Datacenter}.`,
        Commands: [ReplacesAuthority ? `proconsul authority replace${stolen}` : `proconsul lock-out ${node}`],
      },
    ];
  const findings: Finding[] = [];
  if (OpenTokens > 0)
    findings.push({
      Severity: "critical",
      Problem: `A compromised server can regain access with replication tokens that it knew: ${OpenTokens}.`,
      Remedy: "Give each other datacenter a new one, and delete the old ones. Then replace the keys once more.",
      Commands: ["proconsul authority replace"],
    });
  if (OutdatedFile !== "")
    findings.push({
      Severity: "warning",
      Problem: `${OutdatedFile} holds a CA certificate that was replaced. The agent ignores it, but other programs trust it.`,
      Remedy: "Replace the file, and its copies.",
      Commands: [`proconsul authority show -out=${forShell(OutdatedFile)}`, "proconsul reload"],
    });
  return findings;
}

/** The limit on open files. */
export function openFiles({ OpenFilesMax }: AgentFacts): CheckVerdict {
  if (OpenFilesMax === null) return notTold("its limit on open files");
  if (OpenFilesMax >= OPEN_FILES_MIN) return [];
  return [
    {
      Severity: "warning",
      Problem: `The agent may open only ${OpenFilesMax} files, and each connection takes one.`,
      Remedy:
        "Under systemd, set LimitNOFILE=65536. Otherwise run this as root, and start the agent from that shell. Only root may raise a hard limit.",
      Commands: ["ulimit -n 65536"],
    },
  ];
}

/** The file system of the data directory. */
export function disk({ Disk, DataDir, Exposure }: AgentFacts): CheckVerdict {
  // A Worker (`Exposure` is null) has no directory, but it does store data.
  if (DataDir === "" && Exposure !== null) return [];
  if (Disk === null) return notTold("the use of its disk");
  const bytes = partOf(Disk.Bytes);
  const inodes = partOf(Disk.Inodes);
  const part = Math.max(bytes, inodes);
  if (part < DISK_FULL) return [];
  const mount = `"$(df --output=target ${forShell(DataDir)} | tail -n 1)"`;
  return [
    {
      Severity: part >= CRITICALLY_FULL ? "critical" : "warning",
      Problem: `The disk of ${DataDir} has used ${percent(part)} of its ${inodes > bytes ? "inodes" : "space"}.`,
      Remedy: "Enlarge it, or delete files outside the data directory. No restart is needed. This shows the largest.",
      Commands: [`du -x ${inodes > bytes ? "--inodes" : "-h"} -d 2 ${mount} | sort -h | tail`],
    },
  ];
}

/** The JavaScript heap, and the whole process, which also holds the values of keys. */
export function heap({ Heap, Resident, Server }: AgentFacts): CheckVerdict {
  if (Resident === undefined) return fullHeap(Heap);
  // Bun reports the process as its heap.
  return [...fullMachine(Resident, Server), ...(Heap?.Limit === Resident.Limit ? [] : fullHeap(Heap))];
}

function fullMachine(resident: Fill, isServer: boolean): CheckVerdict {
  const part = partOf(resident);
  if (part < MACHINE_FULL) return [];
  const limit = Math.round(resident.Limit / MIB);
  return [
    {
      Severity: part >= CRITICALLY_FULL ? "critical" : "warning",
      Problem: `The agent uses ${percent(part)} of the ${limit} MiB of its machine or container, so the system may kill it.`,
      Remedy: isServer
        ? "Give it twice as much memory, or store less data. On another machine, this shows the largest folders:"
        : "Give it twice as much memory, or move some of its checks and watches to another agent.",
      Commands: isServer
        ? ["proconsul snapshot save sizes.snap", "proconsul snapshot inspect -kvdetails sizes.snap"]
        : [],
    },
  ];
}

function fullHeap(Heap: Fill | null): CheckVerdict {
  if (Heap === null) return notTold("the limit of its heap");
  const part = partOf(Heap);
  if (part < HEAP_FULL) return [];
  const limit = Math.round(Heap.Limit / MIB);
  const flag = `--max-old-space-size=${2 * limit}`;
  return [
    {
      Severity: part >= CRITICALLY_FULL ? "critical" : "warning",
      Problem: `The heap has used ${percent(part)} of its ${limit} MiB, which makes everything slow.`,
      Remedy:
        "Restart the agent with this in its environment. Under systemd, put each variable on a line of /etc/default/proconsul. On Bun, give the machine more memory instead.",
      Commands: [`export NODE_OPTIONS=${flag} DENO_V8_FLAGS=${flag}`],
    },
  ];
}
