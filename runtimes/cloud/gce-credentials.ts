// Google's Application Default Credentials: https://google.aip.dev/auth/4110
import { join } from "node:path";
import { signAssertion } from "./oauth-assertion.ts";
import { type CloudHost, type CloudRequest, fail, parseJson, readRequired } from "./cloud-host.ts";
import { fetchAccessToken, fetchJson, fetchText, formRequest } from "./requests.ts";

/** A credentials file. Which fields it has depends on its type. */
export interface GoogleCredentials {
  type?: string;
  project_id?: string;
  quota_project_id?: string;
  token_uri?: string;
  client_email?: string;
  private_key?: string;
  private_key_id?: string;
  client_id?: string;
  client_secret?: string;
  refresh_token?: string;
  audience?: string;
  subject_token_type?: string;
  token_url?: string;
  credential_source?: {
    file?: string;
    url?: string;
    environment_id?: string;
    headers?: Record<string, string>;
    format?: { subject_token_field_name?: string };
  };
  service_account_impersonation_url?: string;
  delegates?: string[];
  source_credentials?: GoogleCredentials;
}

const READ_SCOPE = "https://www.googleapis.com/auth/compute.readonly";
const FULL_SCOPE = "https://www.googleapis.com/auth/cloud-platform";

/** Builds a request to the metadata server. */
export function metadataRequest({ env }: CloudHost, path: string): CloudRequest {
  const url = `http://${env["GCE_METADATA_HOST"] || "169.254.169.254"}/computeMetadata/v1/${path}`;
  return { url, headers: { "metadata-flavor": "Google" }, isMetadata: true };
}

/** Reads the given file, the one named in the environment, or gcloud's. Returns null if there is none. */
export async function readGoogleCredentials(host: CloudHost, given?: string): Promise<GoogleCredentials | null> {
  const named = given || host.env["GOOGLE_APPLICATION_CREDENTIALS"];
  if (named) return parseJson(await readRequired(host, named), named);
  const folder = host.env["CLOUDSDK_CONFIG"] || join(host.home, ".config/gcloud");
  const path = join(folder, "application_default_credentials.json");
  const text = await host.readFile(path).catch(() => null);
  return text === null ? null : parseJson(text, path);
}

/** Gets an access token. Without a file, it uses the instance's service account. */
export async function googleToken(host: CloudHost, file: GoogleCredentials | null): Promise<string> {
  if (file === null)
    return fetchAccessToken(host, metadataRequest(host, "instance/service-accounts/default/token")).catch(
      ({ message }: Error) =>
        fail(`no Google credentials: set credentials_file, or attach a service account (${message})`),
    );
  const url = file.service_account_impersonation_url;
  if (!url) return fetchAccessToken(host, await tokenRequest(host, file, READ_SCOPE));
  const own = await fetchAccessToken(host, await tokenRequest(host, file.source_credentials ?? file, FULL_SCOPE));
  const { accessToken } = await fetchJson<{ accessToken?: string }>(host, {
    url,
    headers: { authorization: `Bearer ${own}`, "content-type": "application/json" },
    body: JSON.stringify({ scope: [READ_SCOPE], delegates: file.delegates }),
  });
  return accessToken ?? fail("impersonating the service account returned no token");
}

async function tokenRequest(host: CloudHost, file: GoogleCredentials, scope: string): Promise<CloudRequest> {
  const {
    type,
    client_id,
    client_secret,
    refresh_token,
    token_uri: url = "https://oauth2.googleapis.com/token",
  } = file;
  if (type === "authorized_user")
    return formRequest(url, { grant_type: "refresh_token", client_id, client_secret, refresh_token });
  if (type === "service_account") {
    const claims = { iss: file.client_email, aud: url, scope };
    const assertion = signAssertion(host, file.private_key ?? "", { kid: file.private_key_id }, claims);
    return formRequest(url, { grant_type: "urn:ietf:params:oauth:grant-type:jwt-bearer", assertion });
  }
  if (type !== "external_account")
    fail("the type of the Google credentials must be service_account, authorized_user or external_account");
  return formRequest(file.token_url ?? "https://sts.googleapis.com/v1/token", {
    grant_type: "urn:ietf:params:oauth:grant-type:token-exchange",
    requested_token_type: "urn:ietf:params:oauth:token-type:access_token",
    audience: file.audience,
    scope: FULL_SCOPE,
    subject_token_type: file.subject_token_type,
    subject_token: await subjectToken(host, file),
  });
}

async function subjectToken(host: CloudHost, { credential_source = {} }: GoogleCredentials): Promise<string> {
  const { file, url = "", headers = {}, format, environment_id } = credential_source;
  if (environment_id || !(file || url)) fail("an external_account must get its token from a file or a URL");
  const text = await (file
    ? readRequired(host, file)
    : fetchText(host, { url, headers, isMetadata: url.startsWith("http:") }));
  const field = format?.subject_token_field_name;
  if (!field) return text;
  return (
    parseJson<Record<string, string>>(text, "the subject token")[field] ?? fail(`the subject token has no ${field}`)
  );
}
