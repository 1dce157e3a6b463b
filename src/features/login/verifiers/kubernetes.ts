// The `kubernetes` auth method: https://developer.hashicorp.com/consul/docs/secure/acl/auth-method/k8s
// The cluster's API server reviews the token of a service account.
import { refused } from "../../../types/error.ts";
import type { KubernetesConfig } from "../config-and-algorithms.ts";
import { requestJson, requireCaSupport } from "./remote-json.ts";
import { type LoginHost, valueAt, type Verifier } from "./verifier.ts";

/** On a service account, this annotation replaces the name that binding rules see. */
const NAME_ANNOTATION = "consul.hashicorp.com/service-name";
/** Both names are safe to put into a URL's path. */
const SERVICE_ACCOUNT = /^system:serviceaccount:(\w[\w.-]*):(\w[\w.-]*)$/;

/** Creates the verifier of a `kubernetes` method. */
export function kubernetesVerifier(host: LoginHost, config: KubernetesConfig): Verifier {
  const { url, caCert, serviceAccountJwt: bearer } = config;
  const ask = (purpose: string, path: string, body?: object): Promise<unknown> =>
    requestJson(host, purpose, { url: url + path, caCert, bearer, body });
  return {
    check: async () => requireCaSupport(host, config),
    async verify(token) {
      const apiVersion = "authentication.k8s.io/v1";
      const request = { apiVersion, kind: "TokenReview", spec: { token } };
      const review = await ask("get a token review from Kubernetes", `/apis/${apiVersion}/tokenreviews`, request);
      if (valueAt(review, "status", "authenticated") !== true || valueAt(review, "status", "error")) {
        throw refused("Kubernetes did not accept the JWT");
      }
      const [, namespace, name] = SERVICE_ACCOUNT.exec(textAt(review, "status", "user", "username") ?? "") ?? [];
      if (namespace === undefined || name === undefined) throw refused("the JWT does not belong to a service account");
      const account = await ask(
        "read the service account from Kubernetes",
        `/api/v1/namespaces/${namespace}/serviceaccounts/${name}`,
      );
      return {
        serviceaccount: {
          namespace,
          name: textAt(account, "metadata", "annotations", NAME_ANNOTATION) ?? name,
          uid: textAt(review, "status", "user", "uid") ?? "",
        },
      };
    },
  };
}

function textAt(json: unknown, ...path: readonly string[]): string | undefined {
  const value = valueAt(json, ...path);
  return typeof value === "string" ? value : undefined;
}
