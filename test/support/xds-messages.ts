// A client's side of xDS messages, made by the protobuf library and not by the code under test.
import { fromBinary, fromJson, type JsonObject, toBinary, toJson } from "@bufbuild/protobuf";
import { loadWire } from "../../src/features/mesh/xds/wire/messages.ts";

const { registry } = await loadWire();
const REQUEST = registry.getMessage("envoy.service.discovery.v3.DiscoveryRequest")!;
const RESPONSE = registry.getMessage("envoy.service.discovery.v3.DiscoveryResponse")!;

/** Takes a DiscoveryRequest as JSON, with names such as `resource_names`. */
export const requestBytes = (json: object): Uint8Array => toBinary(REQUEST, fromJson(REQUEST, json as JsonObject));

export interface ResponseJson {
  version_info: string;
  type_url: string;
  nonce: string;
  resources: Record<string, unknown>[];
}

export function responseJson(bytes: Uint8Array): ResponseJson {
  const json = toJson(RESPONSE, fromBinary(RESPONSE, bytes), { registry, useProtoFieldName: true });
  return { resources: [], ...(json as object) } as unknown as ResponseJson;
}
