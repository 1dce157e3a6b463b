// Requests and replies of gRPC's health checking protocol.
import assert from "node:assert/strict";
import { test } from "node:test";
import { healthOutcome, healthRequest } from "../../src/check/grpc-health.ts";

test("a gRPC health request encodes the service name with a protobuf length prefix", () => {
  assert.deepEqual([...healthRequest("")], [0, 0, 0, 0, 0]);
  assert.deepEqual([...healthRequest("é")], [0, 0, 0, 0, 4, 10, 2, 0xc3, 0xa9]);
  assert.deepEqual([...healthRequest("a".repeat(200)).subarray(0, 9)], [0, 0, 0, 0, 203, 10, 0xc8, 1, 97]);
});

const ok = { ":status": "200", "grpc-status": "0" };
const answers: [string, Record<string, string>, number[], string, string][] = [
  ["serving", ok, [0, 0, 0, 0, 2, 8, 1], "passing", "success"],
  ["not serving", ok, [0, 0, 0, 0, 2, 8, 2], "critical", "NOT_SERVING"],
  ["UNKNOWN, which protobuf omits", ok, [0, 0, 0, 0, 0], "critical", "UNKNOWN"],
  ["a status from a later version", ok, [0, 0, 0, 0, 2, 8, 9], "critical", "status 9"],
  ["among other fields", ok, [0, 0, 0, 0, 10, 18, 1, 8, 8, 1, 29, 8, 2, 8, 2], "passing", "success"],
  ["a second message", ok, [0, 0, 0, 0, 2, 8, 1, 0, 0, 0, 0, 2, 8, 2], "passing", "success"],
  ["a field that is cut off", ok, [0, 0, 0, 0, 4, 8, 1, 18, 9], "critical", "the reply is not valid protobuf"],
  ["no message", ok, [], "critical", "UNKNOWN"],
  ["an error", { ...ok, "grpc-status": "5", "grpc-message": "no db" }, [], "critical", "error 5: no db"],
  ["a web server", { ":status": "404" }, [60], "critical", "no gRPC server: HTTP status 404"],
];
for (const [what, headers, body, status, said] of answers)
  test(`a gRPC health response maps to the right check result (${what})`, () => {
    const output = `gRPC check a:1: ${said}`;
    assert.deepEqual(healthOutcome("a:1", headers, Uint8Array.from(body)), { status, output });
  });
