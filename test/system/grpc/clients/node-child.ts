// A gRPC client that is driven over standard input. ../libraries.ts describes the lines.
import { createInterface } from "node:readline";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { register } from "@grpc/grpc-js-xds";

register();
const channels = new Map<string, Client>();
const same = (bytes: Buffer): Buffer => bytes;

for await (const line of createInterface({ input: process.stdin })) {
  const [target, method, count, ...headers] = line.split("\t") as [string, string, string, ...string[]];
  if (!channels.has(target)) channels.set(target, new Client(target, credentials.createInsecure()));
  const call = (): Promise<string> =>
    new Promise((resolve) => {
      const metadata = new Metadata();
      for (let at = 0; at < headers.length; at += 2) metadata.add(headers[at]!, headers[at + 1]!);
      const options = { deadline: Date.now() + 30_000 };
      channels.get(target)!.makeUnaryRequest(method, same, same, Buffer.alloc(0), metadata, options, (error, reply) => {
        resolve(error ? `!${error.code} ${error.details.replace(/\s/g, " ")}` : String(reply));
      });
    });
  console.log((await Promise.all(Array.from({ length: Number(count) }, call))).join("\t"));
}
process.exit(0);
