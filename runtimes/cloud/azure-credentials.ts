// Gets an Azure access token in the order of DefaultAzureCredential: a service principal, workload identity, managed
// identity, the Azure CLI. https://learn.microsoft.com/azure/developer/go/sdk/authentication/credential-chains
import { createHash, randomUUID } from "node:crypto";
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { pemBlock, signAssertion } from "./oauth-assertion.ts";
import { type CloudHost, fail, parseJson, readRequired } from "./cloud-host.ts";
import { encodeFields, fetchAccessToken, formRequest, hasStatus } from "./requests.ts";

/** Reads a setting from Terraform's `ARM_` variable or the SDK's `AZURE_` variable. */
export function azureVariable({ env }: CloudHost, name: string): string | undefined {
  return env[`ARM_${name}`] || env[`AZURE_${name}`];
}

/** @param resource the origin of the API that the token is for */
export async function azureToken(host: CloudHost, query: CloudQuery, resource: string): Promise<string> {
  const tenant = query.tenant_id || azureVariable(host, "TENANT_ID");
  const client_id = query.client_id || azureVariable(host, "CLIENT_ID");
  const client_secret = query.secret_access_key || azureVariable(host, "CLIENT_SECRET");
  const authority = (host.env["AZURE_AUTHORITY_HOST"] || "https://login.microsoftonline.com").replace(/\/$/, "");
  const url = `${authority}/${encodeURIComponent(tenant ?? "")}/oauth2/v2.0/token`;
  const client_assertion = client_secret ? undefined : await clientAssertion(host, client_id, url);
  if (!client_secret && !client_assertion)
    return machineToken(host, client_id, `${resource}/`).catch((first: Error) =>
      cliToken(host, tenant, `${resource}/`).catch((second: Error) =>
        fail(
          `no Azure credentials: set secret_access_key, or assign an identity (${first.message}; ${second.message})`,
        ),
      ),
    );
  if (!tenant || !client_id) fail("an Azure service principal needs tenant_id and client_id");
  const request = formRequest(url, {
    grant_type: "client_credentials",
    scope: `${resource}/.default`,
    client_id,
    client_secret,
    client_assertion,
    client_assertion_type: client_assertion && "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
  });
  return fetchAccessToken(host, request);
}

/** Consul ignores a `client_id` that has no secret, so one that names no identity falls back on the machine's own. */
async function machineToken(host: CloudHost, client: string | undefined, resource: string): Promise<string> {
  try {
    return await managedIdentityToken(host, client, resource);
  } catch (error) {
    if (!client || !hasStatus(error, 400)) throw error;
    return managedIdentityToken(host, undefined, resource);
  }
}

async function clientAssertion(host: CloudHost, client: string | undefined, aud: string): Promise<string | undefined> {
  const { AZURE_CLIENT_CERTIFICATE_PATH: certificate, AZURE_FEDERATED_TOKEN_FILE: federated } = host.env;
  if (!certificate) return federated ? readRequired(host, federated) : undefined;
  const pem = await readRequired(host, certificate);
  const der = Buffer.from(pemBlock(pem, "CERTIFICATE").replaceAll(/-----[^-]+-----|\s/g, ""), "base64");
  const x5t = createHash("sha1").update(der).digest("base64url");
  return signAssertion(host, pem, { x5t }, { aud, iss: client, sub: client, jti: randomUUID() });
}

function managedIdentityToken(host: CloudHost, client_id: string | undefined, resource: string): Promise<string> {
  // Container Apps and App Service set these. Virtual machines use the metadata service.
  const { IDENTITY_ENDPOINT: endpoint, IDENTITY_HEADER: secret } = host.env;
  const [url, headers]: [string, Record<string, string>] =
    endpoint && secret
      ? [`${endpoint}?api-version=2019-08-01`, { "x-identity-header": secret }]
      : ["http://169.254.169.254/metadata/identity/oauth2/token?api-version=2018-02-01", { metadata: "true" }];
  return fetchAccessToken(host, { url: `${url}&${encodeFields({ resource, client_id })}`, headers, isMetadata: true });
}

async function cliToken(host: CloudHost, tenant: string | undefined, resource: string): Promise<string> {
  const args = ["account", "get-access-token", "--output", "json", "--resource", resource];
  const output = await host.run("az", tenant ? [...args, "--tenant", tenant] : args);
  return parseJson<{ accessToken?: string }>(output, "the output of az").accessToken ?? fail("az returned no token");
}
