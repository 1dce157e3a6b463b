// Writes src/features/mesh/xds/wire/descriptors.ts: the protobuf descriptors of the Envoy messages that we send.
//
//   node scripts/envoy-descriptors.ts        needs Go, which downloads the module go-control-plane
//
// To send a new type inside an `Any`, add it to ROOTS and run this again.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { create, createFileRegistry, type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { type DescriptorProto, type EnumDescriptorProto, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";

const MODULE = "github.com/envoyproxy/go-control-plane/envoy";
const VERSION = "v1.37.0";
const TARGET = new URL("../src/features/mesh/xds/wire/descriptors.ts", import.meta.url);

/** Names below `envoy.`. Whatever their fields use is kept too. */
const ROOTS: readonly string[] = [
  "service.discovery.v3.DiscoveryRequest",
  "service.discovery.v3.DiscoveryResponse",
  "config.cluster.v3.Cluster",
  "config.core.v3.TypedExtensionConfig",
  "config.endpoint.v3.ClusterLoadAssignment",
  "config.listener.v3.Listener",
  "config.route.v3.RouteConfiguration",
  "config.route.v3.FilterConfig",
  // The tracers and their parts are for `envoy_listener_tracing_json`.
  "config.trace.v3.DatadogConfig",
  "config.trace.v3.OpenTelemetryConfig",
  "config.trace.v3.SkyWalkingConfig",
  "config.trace.v3.XRayConfig",
  "config.trace.v3.ZipkinConfig",
  "extensions.tracers.fluentd.v3.FluentdConfig",
  "extensions.tracers.opentelemetry.resource_detectors.v3.DynatraceResourceDetectorConfig",
  "extensions.tracers.opentelemetry.resource_detectors.v3.EnvironmentResourceDetectorConfig",
  "extensions.tracers.opentelemetry.resource_detectors.v3.StaticConfigResourceDetectorConfig",
  "extensions.tracers.opentelemetry.samplers.v3.AlwaysOnSamplerConfig",
  "extensions.tracers.opentelemetry.samplers.v3.CELSamplerConfig",
  "extensions.tracers.opentelemetry.samplers.v3.DynatraceSamplerConfig",
  "extensions.tracers.opentelemetry.samplers.v3.ParentBasedSamplerConfig",
  "extensions.tracers.opentelemetry.samplers.v3.TraceIdRatioBasedSamplerConfig",
  "extensions.access_loggers.file.v3.FileAccessLog",
  "extensions.access_loggers.stream.v3.StderrAccessLog",
  "extensions.access_loggers.stream.v3.StdoutAccessLog",
  "extensions.filters.http.grpc_http1_bridge.v3.Config",
  "extensions.filters.http.grpc_stats.v3.FilterConfig",
  "extensions.filters.http.header_mutation.v3.HeaderMutation",
  "extensions.filters.http.local_ratelimit.v3.LocalRateLimit",
  "extensions.filters.http.rbac.v3.RBAC",
  "extensions.filters.http.router.v3.Router",
  "extensions.filters.listener.tls_inspector.v3.TlsInspector",
  "extensions.filters.network.connection_limit.v3.ConnectionLimit",
  "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
  "extensions.filters.network.rbac.v3.RBAC",
  "extensions.filters.network.tcp_proxy.v3.TcpProxy",
  "extensions.load_balancing_policies.least_request.v3.LeastRequest",
  "extensions.load_balancing_policies.round_robin.v3.RoundRobin",
  "extensions.load_balancing_policies.wrr_locality.v3.WrrLocality",
  "extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate",
  "extensions.transport_sockets.tls.v3.DownstreamTlsContext",
  "extensions.transport_sockets.tls.v3.Secret",
  "extensions.transport_sockets.tls.v3.UpstreamTlsContext",
  "extensions.upstreams.http.v3.HttpProtocolOptions",
];

/** Importing a generated package registers its descriptors. This program prints them all, each after its imports. */
const goProgram = (packages: readonly string[]): string => `package main
import (
  "os"
  "google.golang.org/protobuf/proto"
  "google.golang.org/protobuf/reflect/protodesc"
  "google.golang.org/protobuf/reflect/protoreflect"
  "google.golang.org/protobuf/reflect/protoregistry"
  "google.golang.org/protobuf/types/descriptorpb"
  ${packages.map((path) => `_ "${MODULE}/${path}"`).join("\n")}
)
func main() {
  set, seen := &descriptorpb.FileDescriptorSet{}, map[string]bool{}
  var add func(protoreflect.FileDescriptor) bool
  add = func(file protoreflect.FileDescriptor) bool {
    if seen[file.Path()] { return true }
    seen[file.Path()] = true
    for i := 0; i < file.Imports().Len(); i++ { add(file.Imports().Get(i).FileDescriptor) }
    set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
    return true
  }
  protoregistry.GlobalFiles.RangeFiles(add)
  bytes, err := proto.Marshal(set)
  if err != nil { panic(err) }
  os.Stdout.Write(bytes)
}
`;

function allDescriptors(): Uint8Array {
  const cwd = mkdtempSync(join(tmpdir(), "envoy-descriptors-"));
  try {
    const packages = new Set(ROOTS.map((name) => name.split(".").slice(0, -1).join("/")));
    writeFileSync(join(cwd, "go.mod"), `module descriptors\ngo 1.24\nrequire ${MODULE} ${VERSION}\n`);
    writeFileSync(join(cwd, "main.go"), goProgram([...packages]));
    return execFileSync("go", ["run", "-mod=mod", "."], {
      cwd,
      maxBuffer: 2 ** 26,
      stdio: ["ignore", "pipe", "inherit"],
    });
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, allDescriptors()));
/** The messages and enums to keep. */
const kept = new Set<DescriptorProto | EnumDescriptorProto>();
/** The files to keep, each with the files that its kept messages use. */
const imports = new Map<string, Set<string>>();

function keep(type: DescMessage | DescMessage["nestedEnums"][number]): void {
  if (kept.has(type.proto)) return;
  kept.add(type.proto);
  const file = type.file.proto.name;
  if (!imports.has(file)) imports.set(file, new Set());
  if (type.parent) keep(type.parent);
  for (const field of type.kind === "message" ? type.fields : []) {
    const used = field.message ?? field.enum;
    if (used === undefined) continue;
    keep(used);
    if (used.file !== type.file) imports.get(file)!.add(used.file.proto.name);
  }
}

for (const name of ROOTS) {
  const root = registry.getMessage(`envoy.${name}`);
  if (root === undefined) throw new Error(`${MODULE} ${VERSION} has no message envoy.${name}`);
  keep(root);
}

const bareEnums = (enums: EnumDescriptorProto[]): object[] =>
  enums
    .filter((each) => kept.has(each))
    .map(({ name, value }) => ({ name, value: value.map(({ name, number }) => ({ name, number })) }));

/** Leaves out options and JSON names, so a field is known only by its name in Envoy's documentation. */
const bareMessages = (messages: DescriptorProto[]): object[] =>
  messages
    .filter((each) => kept.has(each) || each.options?.mapEntry)
    .map((message) => ({
      name: message.name,
      field: message.field.map(({ jsonName: _name, options: _options, $typeName: _type, ...field }) => field),
      nestedType: bareMessages(message.nestedType),
      enumType: bareEnums(message.enumType),
      oneofDecl: message.oneofDecl.map(({ name }) => ({ name })),
      options: message.options?.mapEntry ? { mapEntry: true } : undefined,
    }));

// Go lists its files in a random order. This one is fixed, and has each file after its imports.
const ordered = new Set<string>();
function order(name: string): void {
  if (!ordered.has(name)) [...imports.get(name)!].sort().forEach(order);
  ordered.add(name);
}
[...imports.keys()].sort().forEach(order);

const file = [...ordered].map((name) => {
  const { package: within, syntax, messageType, enumType } = registry.getFile(name)!.proto;
  const dependency = [...imports.get(name)!].sort();
  return {
    name,
    package: within,
    syntax,
    dependency,
    messageType: bareMessages(messageType),
    enumType: bareEnums(enumType),
  };
});
const packed = gzipSync(toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file })), { level: 9 });
writeFileSync(
  TARGET,
  `// Generated by scripts/envoy-descriptors.ts from ${MODULE} ${VERSION}.
/*! The descriptors of Envoy's API and of the xDS, RPC and protobuf types that it uses, without options and comments.
    Copyright the Envoy project authors, the xDS authors and Google LLC. Apache-2.0; google.protobuf is BSD-3-Clause. */

/** A gzipped FileDescriptorSet, in base64. */
export const DESCRIPTORS: string =
  "${packed.toString("base64")}";
`,
);
console.log(`${kept.size} types in ${file.length} files, ${packed.length} bytes`);
