// A valid command for the certificate authority's table.

const Root = {
  ID: "a",
  Cert: "pem",
  Serial: "7",
  KeyID: "b",
  KeyType: "ec",
  KeyBits: 256,
  NotBeforeMs: 1,
  NotAfterMs: 2,
  CrossSigned: "",
};

export const CA_SET = {
  type: "ca.set",
  cas: 0,
  authority: {
    ClusterID: "c",
    Config: { LeafCertTTL: "1h" },
    Active: Root,
    Key: { SecretID: "s", Bytes: Uint8Array.of(1) },
    LongestLeafMs: 1,
    Retired: [{ Root, PruneAtMs: 2 }],
  },
};
