// Reads the roots of the certificate authority. Everything that needs its key is an action: see actions.ts.
// https://developer.hashicorp.com/consul/api-docs/connect/ca
import type { AgentConfig } from "../../config/config-types.ts";
import { everything, noToken, type QueryEndpoint } from "../../endpoint/endpoint.ts";
import type { CaRecord, CaRoot, CaRoots, StoredRoot } from "../../types/ca.ts";
import { OperationalError } from "../../types/error.ts";

/** The trusted roots. The list is empty until the CA is first needed. */
export const caRoots: QueryEndpoint<null, CaRoots> = {
  kind: "query",
  name: "ca.roots",
  gateway: { route: "/v1/connect/ca/roots" },
  ignoresFence: true,
  needs: noToken,
  visible: everything,
  key: () => "ca.roots",
  run(state) {
    const read = state.ca();
    const { value: ca } = read;
    if (ca === null) return { ...read, value: { ActiveRootID: "", TrustDomain: "", Roots: [] } };
    const Roots = trustedRoots(ca).map((root) => shownRoot(ca, root));
    return { ...read, value: { ActiveRootID: ca.Active.ID, TrustDomain: trustDomain(ca.ClusterID), Roots } };
  },
};

/** The host of all SPIFFE IDs. As in Consul, it does not depend on the DNS domain. */
export const trustDomain = (clusterId: string): string => `${clusterId}.consul`;

/** The active root, then the retired ones. */
export const trustedRoots = ({ Active, Retired }: CaRecord): StoredRoot[] => [
  Active,
  ...Retired.map(({ Root }) => Root),
];

/** Formats a certificate's time, which has whole seconds. */
export const certificateTime = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");

function shownRoot({ ClusterID, Active, CreateIndex, ModifyIndex }: CaRecord, root: StoredRoot): CaRoot {
  return {
    ID: root.ID,
    Name: "Consul CA Primary Cert",
    SerialNumber: BigInt.asUintN(64, BigInt(root.Serial)),
    SigningKeyID: root.KeyID,
    ExternalTrustDomain: ClusterID,
    NotBefore: certificateTime(root.NotBeforeMs),
    NotAfter: certificateTime(root.NotAfterMs),
    RootCert: root.Cert,
    IntermediateCerts: root.CrossSigned === "" ? null : [root.CrossSigned],
    Active: root === Active,
    PrivateKeyType: root.KeyType,
    PrivateKeyBits: root.KeyBits,
    CreateIndex,
    ModifyIndex,
  };
}

/** @throws OperationalError with Consul's text if the CA is off. */
export function requireAuthority({ connect }: AgentConfig): void {
  if (!connect.enabled)
    throw new OperationalError("refused", "Connect must be enabled in order to use this endpoint", {
      subcode: "mesh-disabled",
    });
}
