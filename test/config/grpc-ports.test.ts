import assert from "node:assert/strict";
import { test } from "node:test";
import { type GrpcPort, grpcVerdict } from "../../src/config/grpc-ports.ts";
import { built } from "./build.ts";

const files = { ca_file: "ca", cert_file: "cert", key_file: "key" };
const onlyHttps = { http: -1, https: 8501 };
const guarded = { defaults: files, https: { verify_incoming: true } };
const deny = { enabled: true, default_policy: "deny" };
const OPEN = /^open $/;
const QUIETLY_CLOSED = /^closed $/;
const DOOR = /^open .*private key/;

const cases: [string, GrpcPort, Record<string, unknown>, RegExp][] = [
  ["8503 without a certificate", "grpcTls", {}, QUIETLY_CLOSED],
  ["8503 with one", "grpcTls", { tls: { defaults: files } }, OPEN],
  ["8503 beside HTTPS that verifies", "grpcTls", { ports: onlyHttps, tls: guarded, acl: deny }, QUIETLY_CLOSED],
  [
    "8503 beside the old verify_incoming",
    "grpcTls",
    { ports: onlyHttps, ...files, verify_incoming: true },
    QUIETLY_CLOSED,
  ],
  [
    "8503 that verifies too",
    "grpcTls",
    { ports: onlyHttps, tls: { defaults: { ...files, verify_incoming: true } } },
    OPEN,
  ],
  [
    "8503 on more addresses than HTTP",
    "grpcTls",
    { client_addr: "0.0.0.0", addresses: { http: "127.0.0.1" }, tls: { defaults: files } },
    QUIETLY_CLOSED,
  ],
  ["a named port without a certificate", "grpcTls", { ports: { grpc_tls: 8503 } }, /^closed .*no certificate/],
  [
    "use_auto_cert with nothing that issues one",
    "grpcTls",
    { ports: { grpc_tls: 8503 }, tls: { grpc: { use_auto_cert: true } } },
    /^closed .*no certificate/,
  ],
  [
    "verify_incoming without an authority",
    "grpcTls",
    { ports: { grpc_tls: 8503 }, tls: { grpc: { ...files, ca_file: "", verify_incoming: true } } },
    /^closed .*needs ca_file/,
  ],
  ["a plain port beside plain HTTP", "grpc", { ports: { grpc: 8502 } }, OPEN],
  ["a plain port beside HTTPS that verifies", "grpc", { ports: { ...onlyHttps, grpc: 8502 }, tls: guarded }, DOOR],
  ["the same with ACLs", "grpc", { ports: { ...onlyHttps, grpc: 8502 }, tls: guarded, acl: deny }, OPEN],
  ["a plain port beyond loopback", "grpc", { ports: { grpc: 8502 }, addresses: { grpc: "0.0.0.0" } }, DOOR],
  ["a blocked route", "grpc", { ports: { grpc: 8502 }, http_config: { block_endpoints: ["/v1/agent"] } }, DOOR],
];

for (const [name, port, settings, expected] of cases)
  test(`gRPC port: ${name}`, () => {
    const config = built({ json: { data_dir: "d", server: true, ...settings } });
    const { opens, warning } = grpcVerdict(config, port, config.addresses[port][0]!);
    assert.match(`${opens ? "open" : "closed"} ${warning ?? ""}`, expected);
  });
