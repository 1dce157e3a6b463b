# A gRPC client that is driven over standard input. ../../libraries.ts describes the lines.
import sys

import grpc

channels = {}


def outcome(call):
    try:
        return call.result().decode()
    except grpc.RpcError as error:
        return f"!{error.code().value[0]} {' '.join(error.details().split())}"


for line in sys.stdin:
    target, method, count, *headers = line.rstrip("\n").split("\t")
    if target not in channels:
        channels[target] = grpc.insecure_channel(target)
    stub = channels[target].unary_unary(method)
    metadata = list(zip(headers[::2], headers[1::2]))
    calls = [stub.future(b"", timeout=30, metadata=metadata) for _ in range(int(count))]
    print("\t".join(map(outcome, calls)), flush=True)
