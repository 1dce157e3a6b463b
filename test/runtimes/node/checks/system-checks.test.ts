// UDP, Docker and OS service checks against loopback sockets, a mock engine and a mock systemctl.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { systemCheck } from "../../../../runtimes/node/checks/system-checks.ts";
import type { SystemCheckSpec } from "../../../../src/check/spec.ts";
import { noTiming } from "../../../support/check-timing.ts";
import { pace } from "../../../support/eventually.ts";

const dir = mkdtempSync(join(tmpdir(), "checks-"));
after(() => rmSync(dir, { recursive: true, force: true }));

/** The environment never leads to the machine's own Docker or systemd. */
async function run(target: object, environment: Record<string, string> = {}) {
  const changed = { PATH: dir, DOCKER_HOST: `unix://${dir}/missing`, DOCKER_TLS_VERIFY: "", ...environment };
  const before = { ...process.env };
  Object.assign(process.env, changed);
  try {
    const spec = { ...noTiming, timeoutMs: 20_000, outputBytesMax: 16, ...target } as SystemCheckSpec;
    const { status, output } = await systemCheck(spec, new AbortController().signal);
    return `${status}: ${output}`;
  } finally {
    for (const name of Object.keys(changed))
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
  }
}

test("a UDP check passes on a reply or silence, and fails on a closed port (unsupported on Deno)", async () => {
  if ("Deno" in globalThis) return assert.match(await run({ kind: "udp", address: "" }), /^critical: Deno does not/);
  const socket = createSocket("udp4");
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const address = `localhost:${socket.address().port}`;
  try {
    const received = once(socket, "message");
    assert.equal(await run({ kind: "udp", address, timeoutMs: 300 }), `passing: UDP connect ${address}: Success`);
    assert.equal((await received)[0].length, 0);
    socket.on("message", (_, from) => socket.send("here", from.port, from.address));
    assert.match(await run({ kind: "udp", address, timeoutMs: 3_600_000 }), /^passing/);
  } finally {
    await once(socket.close(), "close");
  }
  assert.equal(await run({ kind: "udp", address }), `critical: dial udp ${address}: connect: connection refused`);
  assert.equal(
    await run({ kind: "udp", address: "localhost" }),
    "critical: dial udp localhost: missing port in address",
  );
});

/** An engine with one container, `web`. A command is an exit code or "hang", followed by the frames of its output. */
function mockEngine() {
  let command: string[] = [];
  let inspections = 0;
  async function answer(socket: Socket, line: string, body: string) {
    const json = (status: number, value: object) => socket.end(`HTTP/1.1 ${status} X\r\n\r\n${JSON.stringify(value)}`);
    if (line === "POST /containers/web/exec") {
      [command, inspections] = [JSON.parse(body).Cmd, 0];
      return json(201, { Id: "e1" });
    }
    if (line === "GET /exec/e1/json")
      return json(200, inspections++ === 0 ? { Running: true, ExitCode: 0 } : { ExitCode: Number(command[0]) });
    if (line !== "POST /exec/e1/start") return json(404, { message: "No such container" });
    socket.write("HTTP/1.1 200 OK\r\nContent-Type: application/vnd.docker.raw-stream\r\n\r\n");
    const frames = command.slice(1).flatMap((part) => [1, 0, 0, 0, 0, 0, 0, part.length, ...Buffer.from(part)]);
    while (frames.length > 0) {
      socket.write(Buffer.from(frames.splice(0, 5)));
      await pace(1);
    }
    return command[0] === "hang" ? socket : socket.end();
  }
  return createServer((socket) => {
    let received = "";
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      received += chunk;
      const [head = "", body] = received.split("\r\n\r\n");
      if (body?.length === Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0))
        void answer(socket, head.split(" HTTP/")[0]!, body);
    });
  });
}

for (const network of ["unix", "tcp"])
  test(`a Docker check over ${network} maps the exit code to a status, and returns limited plain output`, async () => {
    const engine = mockEngine();
    const path = join(dir, "engine");
    await once(engine.listen(network === "unix" ? { path } : { host: "127.0.0.1", port: 0 }), "listening");
    const DOCKER_HOST =
      network === "unix" ? `unix://${path}` : `tcp://127.0.0.1:${(engine.address() as AddressInfo).port}`;
    const exec = (args: string[], more = {}) =>
      run({ kind: "docker", container: "web", args, ...more }, { DOCKER_HOST });
    try {
      assert.equal(await exec(["0", "all ", "", "is well"]), "passing: all is well");
      assert.equal(await exec(["1"], { container: "/web" }), "warning: ");
      assert.equal(
        await exec(["2", "0123456789", "abcdefghij"]),
        "critical: Captured 16 of 20 bytes\n...\n456789abcdefghij",
      );
      assert.equal(await exec(["0"], { container: "db" }), `critical: Docker at ${DOCKER_HOST}: No such container`);
      assert.equal(await exec(["hang"], { timeoutMs: 100 }), "critical: Timed out (100ms) running check");
    } finally {
      // This waits for all connections, so it also shows that the timeout closed its own.
      await once(engine.close(), "close");
    }
  });

test("a Docker check explains a missing engine and invalid settings", async () => {
  const check = { kind: "docker", container: "web", args: ["true"] };
  assert.match(await run(check), /^critical: .*no such socket: start Docker, or set DOCKER_HOST/);
  assert.match(await run(check, { DOCKER_HOST: "nonsense" }), /^critical: .*DOCKER_HOST must be/);
  assert.match(await run({ ...check, container: "../web" }), /^critical: .* is not a valid container name/);
});

test("an OS service check takes its status from the systemd unit's state", async () => {
  const unit = (service: string, STATE = "") => run({ kind: "os_service", service }, { STATE });
  assert.match(await unit("web"), /^critical: .*systemctl is not in \$PATH/);
  const script = `#!/bin/sh
    [ "$3 $4" = "-- web" ] || { echo "Failed to connect to bus" >&2; exit 1; }
    printf 'LoadState=%s\\nActiveState=%s\\nSubState=%s\\n' $STATE`;
  writeFileSync(join(dir, "systemctl"), script, { mode: 0o755 });
  for (const [state, outcome] of Object.entries({
    "loaded active running": 'passing: Service "web" is healthy',
    "loaded reloading reload": 'passing: Service "web" is healthy',
    "loaded activating start": 'warning: Service "web" is activating (start)',
    "loaded activating auto-restart": 'critical: Service "web" is activating (auto-restart)',
    "loaded inactive dead": 'critical: Service "web" is inactive (dead)',
    "loaded failed failed": 'critical: Service "web" is failed (failed)',
    "not-found inactive dead": 'critical: Service "web" does not exist',
  }))
    assert.equal(await unit("web", state), outcome);
  assert.equal(await unit("db"), 'warning: Service "db" could not be queried: Failed to connect to bus');
  for (const name of ["web*", "a b", "/home"]) assert.match(await unit(name), /^critical: .* not a valid systemd unit/);
});
