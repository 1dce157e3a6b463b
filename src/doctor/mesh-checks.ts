// The check of config entries and proxies that sidecars do not obey as written.
import type { XdsUnobeyed } from "../types/xds.ts";
import { forShell } from "../util/shell-word.ts";
import { type Facts, Unknown } from "./facts.ts";
import { type Finding, type CheckVerdict } from "./finding.ts";

const FINDINGS_MAX = 10;

const severityOf = (rows: readonly XdsUnobeyed[]): Finding["Severity"] =>
  rows.some(({ Problems }) => Problems[0]?.Effect === "denied") ? "critical" : "warning";

/**
 * A problem with TLS cipher suites can be fixed by writing the entry differently. Sidecars cannot enforce anything else
 * that is reported here.
 */
function remedyOf({ Kind, Problems }: XdsUnobeyed): string {
  const ofSuites = Problems.filter(({ Message }) => /^TLS\.\w+\.CipherSuites /.test(Message)).length;
  const suites =
    "List an ECDSA suite that TLS.Incoming and TLS.Outgoing share and allow TLS 1.2, or remove CipherSuites.";
  if (ofSuites === Problems.length) return suites;
  const remove = `Enforce it elsewhere, and remove it from the ${Kind === "proxy" ? "registration" : "entry"}.`;
  return ofSuites === 0 ? `Do not rely on this. ${remove}` : `${suites} Do not rely on the rest. ${remove}`;
}

function findingOf(row: XdsUnobeyed): Finding {
  const { Kind, Name, Problems } = row;
  const isProxy = Kind === "proxy";
  return {
    Severity: severityOf([row]),
    Problem: `${Kind}/${Name}: ${Problems.map(({ Message }) => Message).join(". ")}.`,
    Remedy: remedyOf(row),
    Commands: isProxy ? [] : [`proconsul config read -kind ${forShell(Kind)} -name ${forShell(Name)}`],
  };
}

/** One finding for each of the first ten entries or proxies that the token may read, and one for all the rest. */
export function meshRules({ mesh = new Unknown("Not asked") }: Facts): CheckVerdict {
  if (mesh instanceof Unknown) return [mesh];
  const rows = [...mesh.Entries, ...mesh.Proxies];
  const shown = rows.filter(({ Name }) => Name !== "").slice(0, FINDINGS_MAX);
  const rest = rows.filter((row) => !shown.includes(row));
  if (rest.length === 0) return shown.map(findingOf);
  const kinds = [...new Set(rest.map(({ Kind }) => Kind))].join(", ");
  const what = `${shown.length > 0 ? "more " : ""}${rest.length === 1 ? "entry or proxy" : "entries or proxies"}`;
  const others: Finding = {
    Severity: severityOf(rest),
    Problem: `Sidecars do not obey ${rest.length} ${what} as written. Kinds: ${kinds}.`,
    Remedy: "GET /v1/xds/unobeyed names them, for a token that may read them.",
    Commands: [],
  };
  return [...shown.map(findingOf), others];
}
