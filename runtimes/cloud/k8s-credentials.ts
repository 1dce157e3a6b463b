// Finds a Kubernetes API server and credentials for it, in kubeconfig files or the pod's service account.
// https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
import { delimiter, dirname, join, resolve } from "node:path";
import { joinHostPort } from "../../src/util/ip-address.ts";
import { type CloudHost, type CloudRequest, fail, parseJson, readRequired } from "./cloud-host.ts";
import { parseYaml } from "./yaml.ts";

type PemField = "certificate-authority" | "client-certificate" | "client-key";
/** Each field is either a path, or base64 if its name ends in `-data`. */
type PemFields = Partial<Record<PemField | `${PemField}-data`, string>>;
/** Relative paths start at the folder of the file that contains them. */
type Located<T> = T & { folder: string };

interface Sections {
  context: { cluster?: string; user?: string };
  cluster: PemFields & {
    server?: string;
    "tls-server-name"?: string;
    "insecure-skip-tls-verify"?: boolean;
    "proxy-url"?: string;
    extensions?: { name: string; extension: unknown }[];
  };
  user: PemFields & {
    token?: string;
    tokenFile?: string;
    username?: string;
    password?: string;
    as?: string;
    "auth-provider"?: unknown;
    exec?: {
      apiVersion?: string;
      command: string;
      args?: string[];
      env?: { name: string; value: string }[];
      provideClusterInfo?: boolean;
    };
  };
}
type Kubeconfig = { "current-context"?: string } & Partial<
  Record<`${keyof Sections}s`, ({ name: string } & Sections)[]>
>;
interface ExecStatus {
  token?: string;
  clientCertificateData?: string;
  clientKeyData?: string;
}

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

/** Returns an authenticated request for the API server's root. @param given the path of a kubeconfig */
export async function kubernetesAccess(host: CloudHost, given: string | undefined): Promise<CloudRequest> {
  try {
    const files = await readKubeconfigs(host, given);
    if (files.length > 0) return await fromKubeconfigs(host, files);
  } catch (error) {
    // As in Consul, a pod uses its own account if the kubeconfig is unusable.
    if (!host.env["KUBERNETES_SERVICE_HOST"]) throw error;
  }
  return inCluster(host);
}

async function fromKubeconfigs(host: CloudHost, files: Located<Kubeconfig>[]): Promise<CloudRequest> {
  const current = files.map((file) => file["current-context"]).find(Boolean);
  const context = lookUp(files, "context", current ?? fail("the kubeconfig has no current-context"));
  const cluster = lookUp(files, "cluster", context.cluster ?? "");
  const user: Located<Sections["user"]> = context.user ? lookUp(files, "user", context.user) : { folder: "" };
  if (user["auth-provider"]) fail("the kubeconfig uses auth-provider, which is not supported; use an exec plugin");
  if (user.as) fail("the kubeconfig impersonates a user, which is not supported");

  const ca = await readPem(host, cluster, "certificate-authority");
  const issued = await runPlugin(host, user, cluster, ca);
  const cert = (await readPem(host, user, "client-certificate")) ?? issued.clientCertificateData;
  const key = (await readPem(host, user, "client-key")) ?? issued.clientKeyData;
  if (!cert !== !key) fail("the kubeconfig's user needs both a client certificate and its key");
  const token = user.tokenFile
    ? await readRequired(host, resolve(user.folder, user.tokenFile))
    : user.token || issued.token;
  const authorization = token
    ? `Bearer ${token}`
    : user.username && `Basic ${base64(`${user.username}:${user.password}`)}`;
  const url = cluster.server ?? fail("the kubeconfig's cluster has no server");
  return {
    url,
    // Like kubectl, send credentials only over TLS.
    headers: authorization && url.startsWith("https:") ? { authorization } : {},
    tls: {
      ca,
      cert,
      key,
      serverName: cluster["tls-server-name"],
      insecure: cluster["insecure-skip-tls-verify"] === true,
    },
    proxy: cluster["proxy-url"],
  };
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

async function readKubeconfigs(host: CloudHost, given: string | undefined): Promise<Located<Kubeconfig>[]> {
  const parse = (path: string, text: string | null): Located<Kubeconfig>[] =>
    text === null ? [] : [{ ...parseYaml<Kubeconfig>(text, path), folder: dirname(path) }];
  if (given) return parse(given, await readRequired(host, given));
  const listed = host.env["KUBECONFIG"]?.split(delimiter).filter(Boolean) ?? [];
  if (listed.length > 0)
    return (await Promise.all(listed.map(async (path) => parse(path, await host.readFile(path))))).flat();
  const path = join(host.home, ".kube/config");
  return parse(path, await host.readFile(path).catch(() => null));
}

/** The first file that defines a name wins. */
function lookUp<K extends keyof Sections>(files: Located<Kubeconfig>[], kind: K, name: string): Located<Sections[K]> {
  for (const file of files) {
    const found: Sections | undefined = file[`${kind as keyof Sections}s`]?.find((each) => each.name === name);
    if (found !== undefined) return { ...found[kind], folder: file.folder };
  }
  return fail(`the kubeconfig has no ${kind} "${name}"`);
}

async function readPem(host: CloudHost, section: Located<PemFields>, field: PemField): Promise<string | undefined> {
  const data = section[`${field}-data`];
  const path = section[field];
  if (!data && !path) return undefined;
  const pem = data
    ? Buffer.from(data, "base64").toString()
    : await readRequired(host, resolve(section.folder, path ?? ""));
  // With an empty CA, the runtime would trust its own list instead.
  return pem.includes("-----BEGIN ") ? pem : fail(`the kubeconfig's ${field} is not in PEM format`);
}

/** https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins */
async function runPlugin(
  host: CloudHost,
  { exec, folder }: Located<Sections["user"]>,
  cluster: Sections["cluster"],
  ca: string | undefined,
): Promise<ExecStatus> {
  if (!exec) return {};
  const clusterInfo = {
    server: cluster.server,
    "tls-server-name": cluster["tls-server-name"],
    "insecure-skip-tls-verify": cluster["insecure-skip-tls-verify"],
    "proxy-url": cluster["proxy-url"],
    "certificate-authority-data": ca && base64(ca),
    config: cluster.extensions?.find(({ name }) => name === "client.authentication.k8s.io/exec")?.extension,
  };
  const spec = { interactive: false, cluster: exec.provideClusterInfo ? clusterInfo : undefined };
  const program = exec.command.includes("/") ? resolve(folder, exec.command) : exec.command;
  const output = await host.run(program, exec.args ?? [], {
    ...Object.fromEntries(exec.env?.map(({ name, value }) => [name, value]) ?? []),
    KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion: exec.apiVersion, kind: "ExecCredential", spec }),
  });
  const { status } = parseJson<{ status?: ExecStatus }>(output, `the output of ${program}`);
  return status?.token || status?.clientCertificateData ? status : fail(`${program} returned no token or certificate`);
}

async function inCluster(host: CloudHost): Promise<CloudRequest> {
  const { KUBERNETES_SERVICE_HOST: name, KUBERNETES_SERVICE_PORT: port } = host.env;
  if (!name || !port) fail("no Kubernetes credentials: set kubeconfig or KUBECONFIG, or run in a pod");
  return {
    url: `https://${joinHostPort(name, Number(port))}`,
    headers: { authorization: `Bearer ${await readRequired(host, `${SERVICE_ACCOUNT}/token`)}` },
    tls: { ca: await readRequired(host, `${SERVICE_ACCOUNT}/ca.crt`) },
  };
}
