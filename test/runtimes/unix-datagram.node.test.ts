// What is particular to Node's FFI. The tests of systemd and statsd send datagrams on all runtimes.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { after, test } from "node:test";
import { temporaryDir } from "../support/eventually.ts";

const dir = temporaryDir();
after(dir.remove);

/** Sends statsd lines to a missing socket twice, with a collection in between, and then emits a warning of its own. */
function send(...flags: string[]) {
  const address = { network: "unixgram", path: join(dir.path, "missing") };
  const program = `
    import { sendStatsd } from "${import.meta.resolve("../../runtimes/node/telemetry/statsd-sender.ts")}";
    console.log("loaded at the start:", process.moduleLoadList.includes("NativeModule ffi"));
    for (const _ of [1, 2]) {
      await sendStatsd(${JSON.stringify(address)}, ["a:1|c"], new AbortController().signal).catch((error) => console.log(error.message));
      gc();
    }
    console.log("loaded at the end:", process.moduleLoadList.includes("NativeModule ffi"));
    process.emitWarning("the program's own");`;
  return spawnSync(process.execPath, ["--expose-gc", ...flags, "--input-type=module", "-e", program], {
    encoding: "utf8",
  });
}

test("node:ffi is loaded at the first datagram, and only its own warning is dropped", () => {
  const { stdout, stderr } = send();
  assert.match(stdout, /^loaded at the start: false\n(the socket .* is missing.*\n){2}loaded at the end: true\n$/);
  assert.match(stderr, /the program's own/);
  assert.doesNotMatch(stderr, /experimental/i);
});

test("if Node has no FFI, or may not use it, the error says why and what else to use", () => {
  assert.match(send("--no-experimental-ffi").stdout, /need node:ffi.*use UDP/);
  assert.match(send("--permission", "--allow-fs-read=*").stdout, /--allow-ffi.*use UDP/);
});
