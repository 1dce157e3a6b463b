// Finds AWS credentials in the order of the AWS SDKs: environment, web identity, profile, container, instance.
// https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html
import { callAws, instanceMetadata } from "./aws-api.ts";
import { profileName, type Profiles, readProfiles } from "./aws-profiles.ts";
import { type CloudHost, fail, parseJson, readRequired } from "./cloud-host.ts";
import { encodeFields, fetchText, FORM } from "./requests.ts";
import type { SigningCredentials } from "./signature-v4.ts";
import { parseXml, textAt } from "./xml.ts";
import { isOnWindows, systemShell } from "../../src/util/system-shell.ts";

interface Credentials extends SigningCredentials {
  readonly expiresAtMs?: number;
}

/** How long before they expire credentials are renewed. */
const RENEWAL_MARGIN_MS = 300_000;
/** Keys without an expiry are read again too, because their file may be replaced. */
const CACHE_MS_MAX = 900_000;
/** The shortest pause between renewals, unless the credentials expire sooner. */
const CACHE_MS_MIN = 30_000;
/** The hosts that may get a container's token without TLS: loopback, ECS and EKS. */
const CONTAINER_HOST = /^(?:localhost|127(?:\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/;

/**
 * Returns a function that gives current credentials. It caches them, and renews them before they expire.
 * @param region where roles are assumed
 */
export function awsCredentials(host: CloudHost, region: string): () => Promise<SigningCredentials> {
  let held: Credentials | undefined;
  let renewAtMs = 0;
  let pending: Promise<Credentials> | undefined;
  const renew = async (): Promise<Credentials> => {
    try {
      held = await findCredentials(host, region);
    } catch (error) {
      // If the renewal fails, temporary credentials stay in use until they expire.
      if (held?.expiresAtMs === undefined || held.expiresAtMs <= host.wall()) throw error;
    }
    const leftMs = (held.expiresAtMs ?? Infinity) - host.wall();
    renewAtMs = host.wall() + Math.min(leftMs, CACHE_MS_MAX, Math.max(leftMs - RENEWAL_MARGIN_MS, CACHE_MS_MIN));
    return held;
  };
  return async () => {
    if (held !== undefined && host.wall() < renewAtMs) return held;
    return (pending ??= renew().finally(() => (pending = undefined)));
  };
}

/** The region in the environment or the profile, or "". */
export async function configuredRegion(host: CloudHost): Promise<string> {
  const given = host.env["AWS_REGION"] || host.env["AWS_DEFAULT_REGION"];
  return given || ((await readProfiles(host)).get(profileName(host))?.get("region") ?? "");
}

async function findCredentials(host: CloudHost, region: string): Promise<Credentials> {
  const found =
    fromEnvironment(host) ??
    (await fromWebIdentity(host, region)) ??
    (await fromProfile(host, region, await readProfiles(host), [profileName(host)])) ??
    (await fromContainer(host));
  if (found !== null) return found;
  return fromInstance(host).catch(({ message }: Error) =>
    fail(`no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or role (${message})`),
  );
}

function staticKeys(id?: string, secret?: string, sessionToken?: string): Credentials | null {
  return id && secret ? { accessKeyId: id, secretAccessKey: secret, sessionToken } : null;
}

function fromEnvironment({ env }: CloudHost): Credentials | null {
  return staticKeys(
    env["AWS_ACCESS_KEY_ID"] || env["AWS_ACCESS_KEY"],
    env["AWS_SECRET_ACCESS_KEY"] || env["AWS_SECRET_KEY"],
    env["AWS_SESSION_TOKEN"],
  );
}

async function fromWebIdentity(host: CloudHost, region: string): Promise<Credentials | null> {
  const file = host.env["AWS_WEB_IDENTITY_TOKEN_FILE"];
  if (!file) return null;
  return assumeRole(host, region, null, {
    RoleArn: host.env["AWS_ROLE_ARN"] || fail("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN"),
    RoleSessionName: host.env["AWS_ROLE_SESSION_NAME"],
    WebIdentityToken: await readRequired(host, file),
  });
}

/** @param chain the profile to read, followed by those that led to it through `source_profile` */
async function fromProfile(
  host: CloudHost,
  region: string,
  profiles: Profiles,
  chain: readonly [string, ...string[]],
): Promise<Credentials | null> {
  const [name, ...earlier] = chain;
  const where = `the AWS profile "${name}"`;
  if (!profiles.has(name)) return name === "default" ? null : fail(`${where} does not exist`);
  const get = (key: string): string | undefined => profiles.get(name)?.get(key);
  const keys = staticKeys(get("aws_access_key_id"), get("aws_secret_access_key"), get("aws_session_token"));
  if (keys !== null && (earlier.length > 0 || !get("role_arn"))) return keys;
  if (earlier.includes(name)) fail(`${where} is part of a source_profile loop`);
  if (get("mfa_serial") || get("sso_session") || get("sso_start_url"))
    fail(`${where} needs an interactive login; use a profile with credential_process instead`);
  if (!get("role_arn")) return fromProcess(host, get("credential_process"));

  const role = {
    RoleArn: get("role_arn"),
    RoleSessionName: get("role_session_name"),
    DurationSeconds: get("duration_seconds"),
  };
  const file = get("web_identity_token_file");
  if (file) return assumeRole(host, region, null, { ...role, WebIdentityToken: await readRequired(host, file) });
  const source = get("source_profile");
  const base = await (source
    ? fromProfile(host, region, profiles, [source, ...chain])
    : fromSource(host, get("credential_source")));
  if (base === null) fail(`${where} needs a source_profile or credential_source that has credentials`);
  return assumeRole(host, region, base, { ...role, ExternalId: get("external_id") });
}

async function fromSource(host: CloudHost, source: string | undefined): Promise<Credentials | null> {
  if (source === "Environment") return fromEnvironment(host);
  if (source === "EcsContainer") return fromContainer(host);
  return source === "Ec2InstanceMetadata" ? fromInstance(host) : null;
}

async function fromProcess(host: CloudHost, command: string | undefined): Promise<Credentials | null> {
  if (!command) return null;
  const [shell = "", ...args] = systemShell(command, isOnWindows(host.env));
  const output = await host.run(shell, args).catch(({ message }: Error) => fail(`credential_process: ${message}`));
  return fromJson(output, "the output of credential_process");
}

async function fromContainer(host: CloudHost): Promise<Credentials | null> {
  const { env } = host;
  const relative = env["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"];
  const url = relative ? `http://169.254.170.2${relative}` : env["AWS_CONTAINER_CREDENTIALS_FULL_URI"];
  if (!url) return null;
  if (!URL.canParse(url) || !(url.startsWith("https:") || CONTAINER_HOST.test(new URL(url).hostname)))
    fail("AWS_CONTAINER_CREDENTIALS_FULL_URI must use HTTPS, loopback, or the address of ECS or EKS");
  const file = env["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
  const authorization = file ? await readRequired(host, file) : env["AWS_CONTAINER_AUTHORIZATION_TOKEN"];
  const reply = await fetchText(host, { url, headers: authorization ? { authorization } : {}, isMetadata: true });
  return fromJson(reply, "the reply from the container's credential service");
}

async function fromInstance(host: CloudHost): Promise<Credentials> {
  const read = await instanceMetadata(host);
  const folder = "meta-data/iam/security-credentials/";
  const [role] = (await read(folder)).trim().split("\n");
  return fromJson(await read(folder + role), "the instance metadata");
}

/** @param keys null to use a web identity */
async function assumeRole(
  host: CloudHost,
  region: string,
  keys: SigningCredentials | null,
  fields: Record<string, string | undefined>,
): Promise<Credentials> {
  const Action = keys === null ? "AssumeRoleWithWebIdentity" : "AssumeRole";
  const RoleSessionName = fields["RoleSessionName"] || `proconsul-${host.wall()}`;
  const body = encodeFields({ Action, Version: "2011-06-15", ...fields, RoleSessionName });
  const source = "the reply from STS";
  const reply = parseXml(await callAws(host, { service: "sts", region, keys }, { "content-type": FORM }, body), source);
  return fromFields((name) => textAt(reply, `${Action}Result/Credentials/${name}`).trim(), source);
}

function fromJson(text: string, source: string): Credentials {
  const fields = parseJson<Record<string, string>>(text, source);
  return fromFields((name) => fields[name], source);
}

function fromFields(get: (name: string) => string | undefined, source: string): Credentials {
  const keys = staticKeys(get("AccessKeyId"), get("SecretAccessKey"), get("SessionToken") || get("Token"));
  if (keys === null) fail(`${source} has no AccessKeyId and SecretAccessKey`);
  const expiresAtMs = Date.parse(get("Expiration") ?? "");
  return Number.isNaN(expiresAtMs) ? keys : { ...keys, expiresAtMs };
}
