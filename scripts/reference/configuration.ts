// The configuration reference, from the rows of the settings and their doc comments.
import { configKeys, type KeySpec, type KeyType, type Support } from "../../src/config/schema.ts";
import { keyDocs } from "./key-docs.ts";
import { code, codeList, joinAlike, page, table } from "./markdown.ts";

const INTRODUCTION = `Write these keys in JSON or HCL files, and pass \`-config-file\` or \`-config-dir\`. A dot means nesting:
\`ports.http\` is \`ports { http = 8500 }\`. Durations need a unit, as in \`"30s"\`. [Flags](commands.md#agent) override files.

Keys with "yes" under "reload" take effect on \`proconsul reload\`. The others need a restart. Those with "fails" are
protections: a reload that finds one changed applies the rest, and fails.`;

const SECTIONS = [
  "Identity and addresses",
  "Servers",
  "Backups",
  "Alerts",
  "Joining and gossip",
  "Other datacenters",
  "Services, checks and watches",
  "DNS",
  "HTTP and limits",
  "Logs and metrics",
  "Encryption and TLS",
  "Certificate authority and intentions",
  "Web UI",
  "Access control",
];

const TYPE_NAMES: Partial<Record<KeyType, string>> = {
  strings: "list of strings",
  "string-map": "map of strings",
  "any-map": "object",
  "any-maps": "list of objects",
  service: "object",
  services: "list of objects",
  check: "object",
  checks: "list of objects",
};

/** Renders the page. @throws Error if a supported key has no text or no known section. */
export function configurationPage(): string {
  const keys = [...configKeys.values()];
  const paths = (support: Support): string[] =>
    keys.filter((key) => key.support === support && key.replacedBy === undefined).map(({ path }) => path);
  const docs = keyDocs();
  const supported = paths("supported");
  const lacking = supported.filter((path) => !SECTIONS.includes(docs.get(path)?.section ?? ""));
  if (lacking.length > 0)
    throw new Error(
      `In src/config/settings, give a doc comment and one of the known sections to ${lacking.join(", ")}`,
    );
  return page(
    "Configuration",
    INTRODUCTION,
    ...SECTIONS.flatMap((section) => [
      `## ${section}`,
      table(
        ["key", "type", "default", "reload", "effect"],
        joinAlike(
          supported
            .filter((path) => docs.get(path)!.section === section)
            .map((path) => row(path, docs.get(path)!.effect)),
        ),
      ),
    ]),
    "## Deprecated keys",
    table(
      ["key", "use instead"],
      keys.flatMap(({ path, replacedBy }) => (replacedBy === undefined ? [] : [[code(path), code(replacedBy)]])),
    ),
    "## Keys without an effect",
    "The agent warns about the keys that it does not implement. [Compatibility](../compatibility.md#configuration-keys) lists them with the reasons.",
    "These belong to Consul Enterprise. As in Consul's community edition, `segment` and `segments` are refused, and the others cause a warning:",
    codeList(paths("enterprise").sort()),
    "These have fixed values, as in Consul:",
    codeList(paths("fixed").sort()),
  );
}

function row(path: string, effect: string): string[] {
  const key = configKeys.get(path) as KeySpec;
  const defaults = [
    ...(key.default === undefined ? [] : [code(String(key.default))]),
    ...(key.dev === undefined ? [] : [`${code(String(key.dev))} with \`-dev\``]),
  ];
  // `service` and `check` are merged into their plurals, and reload with them.
  const reloads = key.reloadable || key.type === "service" || key.type === "check";
  return [
    code(path),
    TYPE_NAMES[key.type] ?? key.type,
    defaults.join("; "),
    reloads ? "yes" : key.protects ? "fails" : "",
    effect,
  ];
}
