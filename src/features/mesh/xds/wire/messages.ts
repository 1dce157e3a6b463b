// xDS messages as protobuf. Resources are encoded from Envoy's own descriptors, with no generated classes.
import type { DescMessage, JsonValue, Registry } from "@bufbuild/protobuf";
import type { DescriptorProto } from "@bufbuild/protobuf/wkt";
import { gunzipChunks } from "../../../../server/snapshots/gzip-chunks.ts";
import { decodeBase64 } from "../../../../util/base64.ts";
import { utf8 } from "../../../../util/bytes.ts";
import { gathered } from "../../../../util/chunks.ts";
import { finish, type Work } from "../../../../util/interruptible-work.ts";
import { lazy } from "../../../../util/lazy.ts";
import { type EnvoyJson, type XdsResource, type ResourceKind, TYPE_URLS } from "../resources/source.ts";
import { messageOf, PieceEncoder } from "./pieces.ts";
import { decodeNode, decodeRequest } from "./requests.ts";

export type { ClientNode } from "./requests.ts";

/** All resources of one kind that a client gets at once. */
export interface DiscoveryResponse {
  readonly kind: ResourceKind;
  readonly version: string;
  readonly nonce: string;
  /** Results of `encodeResource`. */
  readonly resources: readonly Uint8Array[];
}

/** The codec of a stream. Its functions need no `this`. */
export interface Wire {
  readonly decodeRequest: typeof decodeRequest;
  readonly decodeNode: typeof decodeNode;
  /**
   * Returns an `Any`. Fields have the names in Envoy's documentation, and may be undefined.
   * @throws Error on an unknown field, a wrong value, or an `@type` that scripts/envoy-descriptors.ts does not list
   */
  readonly encodeResource: (resource: Pick<XdsResource, "kind" | "body">) => Uint8Array;
  readonly encodeInSteps: (resource: Pick<XdsResource, "kind" | "body">) => Work<Uint8Array>;
  readonly encodeResponse: (response: DiscoveryResponse) => Uint8Array;
  /**
   * Takes a person's JSON of a message, whose fields may be in camel case, and returns it as `encodeResource` needs it.
   * @throws Error that names a wrong field or an unknown type
   */
  readonly canonical: (typeName: string, json: EnvoyJson) => EnvoyJson;
  /** Every message type that is known. */
  readonly registry: Registry;
}

/** Loads the protobuf library and the descriptors, once. */
export const loadWire: () => Promise<Wire> = lazy(async () => {
  const { createFileRegistry, fromBinary, fromJson, toBinary, toJson, FileDescriptorSetSchema, DESCRIPTORS } =
    await import("./protobuf.ts");
  const descriptors = await gathered(gunzipChunks(decodeBase64(DESCRIPTORS)));
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptors));
  // The library refuses undefined values, which JSON drops.
  const whole = (type: DescMessage, value: unknown): Uint8Array =>
    toBinary(type, fromJson(type, JSON.parse(JSON.stringify(value)) as JsonValue, { registry }));
  const encoder = new PieceEncoder(registry, whole);
  const encodeInSteps: Wire["encodeInSteps"] = function* ({ kind, body }) {
    const type = registry.getMessage(TYPE_URLS[kind].split("/")[1]!)!;
    return messageOf([
      [1, TYPE_URL_BYTES[kind]!],
      [2, yield* encoder.message(type, body)],
    ]);
  };
  const encodeResource: Wire["encodeResource"] = (resource) => finish(encodeInSteps(resource));
  let lenient: Registry | undefined;
  const canonical: Wire["canonical"] = (typeName, json) => {
    if (lenient === undefined) {
      const set = fromBinary(FileDescriptorSetSchema, descriptors);
      for (const file of set.file) addJsonNames(file.messageType);
      lenient = createFileRegistry(set);
    }
    const type = lenient.getMessage(typeName)!;
    const message = fromJson(type, json as JsonValue, { registry: lenient });
    return toJson(type, message, { registry: lenient, useProtoFieldName: true }) as EnvoyJson;
  };
  return { decodeRequest, decodeNode, encodeResource, encodeInSteps, encodeResponse, canonical, registry };
});

/** Adds each field's name in camel case. The descriptors leave those names out, to save space. */
function addJsonNames(messages: readonly DescriptorProto[]): void {
  for (const { field, nestedType } of messages) {
    for (const each of field) each.jsonName = each.name.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
    addJsonNames(nestedType);
  }
}

const TYPE_URL_BYTES = Object.fromEntries(Object.entries(TYPE_URLS).map(([kind, url]) => [kind, utf8(url)]));

/** Streams share encoded resources, so a response only copies them. */
function encodeResponse({ kind, version, nonce, resources }: DiscoveryResponse): Uint8Array {
  return messageOf([
    [1, utf8(version)],
    ...resources.map((resource) => [2, resource] as const),
    [4, TYPE_URL_BYTES[kind]!],
    [5, utf8(nonce)],
  ]);
}
