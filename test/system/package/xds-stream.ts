// Checks that a built command finds its gRPC listener, protobuf library and descriptors, which it loads on demand.
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { TYPE_URLS } from "../../../src/features/mesh/xds/resources/source.ts";
import { bareCall, frame } from "../../runtimes/node/grpc/client.ts";
import { eventually } from "../../support/eventually.ts";
import { requestBytes, responseJson } from "../../support/xds-messages.ts";

/** Asks an agent's gRPC port for a service's endpoints. */
export async function checkStream(port: number): Promise<void> {
  const session = connect(`http://127.0.0.1:${port}`).on("error", () => {});
  try {
    const call = bareCall(session);
    const request = { node: { id: "test" }, type_url: TYPE_URLS.endpoints, resource_names: ["api"] };
    call.stream.write(frame(requestBytes(request)));
    const response = await eventually("an xDS response", () => call.messages()[0]);
    assert.equal(responseJson(response).resources[0]?.cluster_name, "api");
  } finally {
    session.destroy();
  }
}
