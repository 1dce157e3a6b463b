// `tls ca create` and `tls cert create`: a small CA in files, with Consul's file names.
// https://developer.hashicorp.com/consul/commands/tls
import type { CliCommand, Invocation } from "../../../cli/command.ts";
import { CliError, UsageError } from "../../../cli/command.ts";
import { asciiFileText } from "../../../config/file-text.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { utf8 } from "../../../util/bytes.ts";
import type { Authority, CertificateInfo, Terms } from "../pki/index.ts";
import { loadPki } from "../pki/index.ts";
import { withoutOwnSecret } from "../../../util/shown-path.ts";

const DAY_MS = 86_400_000;
const USAGES = { server: ["server", "client"], client: ["client", "server"], cli: [] } as const;
const SERVER_WARNING = `==> WARNING: Anyone with a server certificate and its key can act as a server
    and read all of the cluster's state, including ACL tokens and CA keys.
    Copy them to servers only, and protect them like the CA's key.`;

const domainFlag: FlagSpec = {
  name: "domain",
  type: "string",
  usage: 'The domain of the cluster. The default is "consul".',
};

const caCreate: CliCommand = {
  name: "tls ca create",
  synopsis: "Creates a certificate authority (CA) for agents",
  help: `Writes a new CA to consul-agent-ca.pem and its key to consul-agent-ca-key.pem.
Existing files are never overwritten.

    $ proconsul tls ca create`,
  flags: [
    domainFlag,
    { name: "days", type: "int", usage: "How many days the CA is valid. The default is 1825." },
    {
      name: "common-name",
      type: "string",
      usage: 'The name of the CA. The default is "Consul Agent CA" and the serial number.',
    },
    { name: "cluster-id", type: "string", placeholder: "id", usage: "Add the URI spiffe://<id>.<domain>." },
    { name: "name-constraint", type: "bool", usage: "Limit the CA to names in the domain and localhost." },
    {
      name: "additional-name-constraint",
      type: "strings",
      placeholder: "domain",
      usage: "Another domain to allow with -name-constraint. May be repeated.",
    },
  ],
  async run(call) {
    const { flags } = call;
    const domain = nameFlag(call, "domain", "consul");
    const stem = `${domain}-agent-ca`;
    const taken = await existingFile(call, stem);
    if (taken !== null) throw new CliError(`${taken} already exists.`);
    const terms = termsOf(call, 1825);
    const clusterId = flags.string("cluster-id");
    const additional = listFlag(call, "additional-name-constraint");
    if (additional.length > 0 && !flags.bool("name-constraint"))
      call.warn("==> WARNING: -additional-name-constraint has no effect without -name-constraint.");
    const pki = await loadPki();
    const key = await pki.generateKey();
    const certificate = await pki.createAuthority(key, {
      ...terms,
      commonName: flags.string("common-name") || `Consul Agent CA ${terms.serial}`,
      uris: clusterId === "" ? [] : [`spiffe://${clusterId}.${domain}`],
      permittedDomains: flags.bool("name-constraint") ? [...additional, domain, "localhost"] : [],
    });
    await save(call, stem, certificate, key);
    return 0;
  },
};

const certCreate: CliCommand = {
  name: "tls cert create",
  synopsis: "Creates a certificate for a server, a client agent or the command line",
  help: `Writes a new certificate and key, signed by the CA from "tls ca create".
The files are numbered, as in dc1-server-consul-0.pem, and never overwritten.

    $ proconsul tls cert create -server -additional-dnsname consul.example.com
    $ proconsul tls cert create -client`,
  flags: [
    domainFlag,
    { name: "server", type: "bool", usage: "Create a certificate for a server." },
    { name: "client", type: "bool", usage: "Create a certificate for a client agent." },
    { name: "cli", type: "bool", usage: "Create a certificate for the command line." },
    { name: "ca", type: "string", placeholder: "path", usage: "The CA. The default is #DOMAIN#-agent-ca.pem." },
    {
      name: "key",
      type: "string",
      placeholder: "path",
      usage: "The CA's key. The default is #DOMAIN#-agent-ca-key.pem.",
    },
    { name: "days", type: "int", usage: "How many days the certificate is valid. The default is 365." },
    { name: "dc", type: "string", usage: 'The datacenter. The default is "dc1".' },
    { name: "node", type: "string", usage: "With -server, add the name <node>.server.<dc>.<domain>." },
    { name: "additional-dnsname", type: "strings", usage: "Another DNS name. May be repeated." },
    { name: "additional-ipaddress", type: "strings", usage: "Another IP address. May be repeated." },
  ],
  async run(call) {
    const { flags } = call;
    const [role, second] = (["server", "client", "cli"] as const).filter((name) => flags.bool(name));
    if (role === undefined || second !== undefined)
      throw new UsageError("Please provide either -server, -client, or -cli");
    const node = flags.string("node");
    if (node !== "" && role !== "server") throw new UsageError("-node requires -server");
    const domain = nameFlag(call, "domain", "consul");
    const datacenter = nameFlag(call, "dc", "dc1");
    const terms = termsOf(call, 365);
    const commonName = `${role}.${datacenter}.${domain}`;
    const nodeNames = node === "" ? [] : [`${node}.${commonName}`];
    const dnsNames = [...listFlag(call, "additional-dnsname"), ...nodeNames, commonName, "localhost"];
    const ipAddresses = [...listFlag(call, "additional-ipaddress"), ...(role === "cli" ? [] : ["127.0.0.1"])];

    const caPath = flags.string("ca", "#DOMAIN#-agent-ca.pem").replace("#DOMAIN#", domain);
    const keyPath = flags.string("key", "#DOMAIN#-agent-ca-key.pem").replace("#DOMAIN#", domain);
    const authority = await readAuthority(call, caPath, keyPath);
    checkAuthority(authority.certificate, dnsNames, terms.notBeforeMs);
    const pki = await loadPki();
    const key = await pki.generateKey();
    const options = { ...terms, commonName, dnsNames, ipAddresses, usages: USAGES[role] };
    const certificate = await authority.issue(await pki.publicKeyOf(key), options);

    if (role === "server") call.print(SERVER_WARNING);
    call.print(`==> Using ${caPath} and ${keyPath}`);
    const prefix = `${datacenter}-${role}-${domain}`;
    let number = 0;
    while ((await existingFile(call, `${prefix}-${number}`)) !== null) number++;
    await save(call, `${prefix}-${number}`, certificate, key);
    return 0;
  },
};

/** The `tls` commands and their groups. */
export const tls: readonly CliCommand[] = [
  { name: "tls", synopsis: "Creates certificate authorities and certificates" },
  { name: "tls ca", synopsis: "Creates certificate authorities" },
  { name: "tls cert", synopsis: "Creates certificates" },
  caCreate,
  certCreate,
];

/** Reads a flag that becomes part of both a DNS name and a file name. */
function nameFlag({ flags }: Invocation, name: string, fallback: string): string {
  const value = flags.string(name, fallback);
  if (!/^\w[\w.-]*$/.test(value))
    throw new UsageError(`Invalid -${name} "${value}": use letters, digits, ".", "-" and "_"`);
  return value;
}

function listFlag({ flags }: Invocation, name: string): string[] {
  return flags.strings(name).flatMap((value) => value.trim() || []);
}

function termsOf({ flags, io }: Invocation, defaultDays: number): Terms {
  const days = flags.number("days", defaultDays);
  if (days < 1) throw new UsageError("-days must be at least 1");
  const now = io.wall();
  return { serial: BigInt(`0x${io.random(16).toHex()}`), notBeforeMs: now, notAfterMs: now + days * DAY_MS };
}

async function readAuthority({ io }: Invocation, caPath: string, keyPath: string): Promise<Authority> {
  const read = (path: string, what: string): Promise<string> =>
    io.readFile(path).then(asciiFileText, (error: Error) => {
      const reason = path === keyPath ? withoutOwnSecret(error.message, path, error) : error.message;
      throw new CliError(`Error reading ${what}: ${reason}\nRun "tls ca create" first, or set -ca and -key.`);
    });
  const pki = await loadPki();
  return pki.openAuthority(await read(caPath, "CA"), await read(keyPath, "CA key")).catch((error: Error) => {
    throw new CliError(`Cannot sign with ${caPath} and ${keyPath}: ${error.message}`, { cause: error });
  });
}

/** Refuses to make a certificate that would fail every handshake. */
function checkAuthority(authority: CertificateInfo, dnsNames: readonly string[], now: number): void {
  const { notBeforeMs, notAfterMs, permittedDomains } = authority;
  if (now < notBeforeMs || now > notAfterMs) {
    const [from, to] = [notBeforeMs, notAfterMs].map((ms) => new Date(ms).toISOString());
    throw new CliError(`The CA is only valid from ${from} to ${to}. Check the clock, or create a new CA.`);
  }
  if (permittedDomains.length === 0) return;
  const outside = dnsNames.find(
    (name) => !permittedDomains.some((domain) => isWithin(name.toLowerCase(), domain.toLowerCase())),
  );
  if (outside !== undefined)
    throw new CliError(`The CA may not sign for "${outside}": it is limited to ${permittedDomains.join(", ")}.`);
}

/** A constraint with a leading dot allows subdomains only. */
function isWithin(name: string, domain: string): boolean {
  return name === domain || name.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

async function existingFile({ io }: Invocation, stem: string): Promise<string | null> {
  for (const path of [`${stem}.pem`, `${stem}-key.pem`]) if ((await io.stat(path)) !== null) return path;
  return null;
}

async function save(call: Invocation, stem: string, certificate: string, key: string): Promise<void> {
  await call.writeFile(`${stem}.pem`, utf8(certificate), 0o644);
  call.print(`==> Saved ${stem}.pem`);
  await call.writeSecret(`${stem}-key.pem`, key);
  call.print(`==> Saved ${stem}-key.pem`);
}
