// Runs a Nomad job with two Connect sidecars against an agent with ACLs, and checks that intentions steer its traffic.
//
//   node scripts/nomad-proof.ts [PREFIX]        needs Linux, root and micromamba
//
// It installs Nomad and the CNI plugins from conda-forge into PREFIX, unless they are there, or into a temporary folder.
// Everything then runs in namespaces of its own, with only loopback and without cgroups, so the machine stays as it is.
// Tasks use raw_exec. The job's network has only loopback too, so both services are in one group.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { envoyPath } from "../test/support/envoy.ts";
import { eventually, temporaryDir } from "../test/support/eventually.ts";

const INSIDE = "--inside";
/** It is on a file system of the namespace, and short enough for the paths of sockets. */
const dir = "/run/proof";
const ROOT_TOKEN = "11111111-2222-4333-8444-555555555555";
/** Leaving out `env_*` turns off the fingerprinters that ask a cloud's metadata server. */
const FINGERPRINTERS = "arch,cni,consul,cpu,host,memory,network,nomad,plugins_cni,signal,storage";

function installAndEnter(given: string | undefined): number {
  const scratch = temporaryDir();
  try {
    const prefix = resolve(given ?? join(scratch.path, "programs"));
    if (!existsSync(join(prefix, "bin/nomad")))
      execFileSync("micromamba", ["create", "-qy", "-p", prefix, "-c", "conda-forge", "nomad=1.11", "cni-plugins"]);
    const envoy = envoyPath() ?? assert.fail("there is no Envoy");
    // When the first process of a PID namespace ends, so do all others.
    const namespaces = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];
    const self = [process.execPath, fileURLToPath(import.meta.url), INSIDE, prefix, envoy];
    return spawnSync("unshare", [...namespaces, ...self], { stdio: "inherit" }).status ?? 1;
  } finally {
    scratch.remove();
  }
}

const jobOf = (envoy: string): string => {
  // Nomad names the agent's socket by a relative path, which starts where a container's root would be.
  const sidecarTask = `sidecar_task {
        driver = "raw_exec"
        config {
          work_dir = "\${NOMAD_ALLOC_DIR}/.."
          command = "${envoy}"
          args    = ["-c", "\${NOMAD_SECRETS_DIR}/envoy_bootstrap.json", "-l", "warn", "--concurrency", "1", "--disable-hot-restart"]
        }
      }`;
  const task = (name: string, code: string): string => `task "${name}" {
      driver = "raw_exec"
      config {
        command = "${process.execPath}"
        args    = ["-e", ${JSON.stringify(code)}]
      }
    }`;
  const ask = `fetch("http://127.0.0.1:9191").then((reply) => reply.text(), () => "refused").then(console.log)`;
  // The agent cannot reach the job's network, so it cannot check the sidecars' ports.
  return `job "shop" {
  group "shop" {
    network {
      mode = "cni/alone"
    }
    service {
      name = "api"
      port = "9001"
      connect {
        sidecar_service {
          disable_default_tcp_check = true
        }
        ${sidecarTask}
      }
    }
    service {
      name = "web"
      port = "9002"
      connect {
        sidecar_service {
          disable_default_tcp_check = true
          proxy {
            upstreams {
              destination_name = "api"
              local_bind_port  = 9191
            }
          }
        }
        ${sidecarTask}
      }
    }
    ${task("api", `http.createServer((_, reply) => reply.setHeader("connection", "close").end("hello")).listen(9001, "127.0.0.1")`)}
    ${task("web", `setInterval(() => ${ask}, 200)`)}
  }
}`;
};

async function prove(prefix: string, envoy: string): Promise<void> {
  assert.equal(process.pid, 1, "this part runs only in its own namespaces");
  execFileSync("ip", ["link", "set", "lo", "up"]);
  assert.deepEqual(Object.keys(networkInterfaces()), ["lo"]);
  // Nomad would create cgroups, and keep network namespaces in /run.
  execFileSync("umount", ["--recursive", "/sys/fs/cgroup"]);
  execFileSync("mount", ["-t", "tmpfs", "none", "/run"]);
  const write = (name: string, content: string | object, mode = 0o600): string => {
    writeFileSync(join(dir, name), typeof content === "string" ? content : JSON.stringify(content), { mode });
    return join(dir, name);
  };
  for (const folder of ["bin", "cni"]) mkdirSync(join(dir, folder), { recursive: true });
  const tool = fileURLToPath(new URL("../runtimes/cli.ts", import.meta.url));
  write("bin/consul", `#!/bin/sh\nexec "${process.execPath}" "${tool}" "$@"\n`, 0o755);
  write("cni/alone.conflist", { cniVersion: "1.0.0", name: "alone", plugins: [{ type: "loopback" }] });
  const env = { PATH: `${dir}/bin:${prefix}/bin:/usr/sbin:/usr/bin:/sbin:/bin`, HOME: dir };
  const run = (program: string, ...args: string[]): string =>
    execFileSync(program, args, { env: { ...env, CONSUL_HTTP_TOKEN: ROOT_TOKEN }, encoding: "utf8" });
  const start = (program: string, ...args: string[]): void => {
    const log = openSync(join(dir, `${program}.log`), "w");
    spawn(program, args, { env, stdio: ["ignore", log, log] });
  };
  // oxlint-disable-next-line typescript/no-explicit-any -- it reads arbitrary fields
  const get = (port: number, path: string): Promise<any> =>
    fetch(`http://127.0.0.1:${port}/v1/${path}`, { headers: { "X-Consul-Token": ROOT_TOKEN } })
      .then((reply) => reply.json())
      .catch(() => null);
  const step = async <T>(what: string, holds: () => T | Promise<T>): Promise<NonNullable<Exclude<T, false>>> => {
    const value = await eventually(what, holds);
    console.log(`ok  ${what}`);
    return value;
  };

  console.log(run("nomad", "version").split("\n")[0]);
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN } };
  start("consul", "agent", "-dev", `-config-file=${write("agent.json", { acl })}`);
  await step("the agent serves gRPC", async () => (await get(8500, "agent/self"))?.xDS?.Port === 8502);
  const rules = `agent_prefix "" { policy = "read" } node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }`;
  run("consul", "acl", "policy", "create", "-name=nomad", `-rules=${rules}`);
  const token = JSON.parse(run("consul", "acl", "token", "create", "-policy-name=nomad", "-format=json")).SecretID;
  const identity = { aud: ["consul.io"], ttl: "1h" };
  const config = write("nomad.json", {
    data_dir: join(dir, "nomad"),
    disable_update_check: true,
    bind_addr: "127.0.0.1",
    advertise: { http: "127.0.0.1", rpc: "127.0.0.1", serf: "127.0.0.1" },
    server: { enabled: true, bootstrap_expect: 1 },
    client: {
      enabled: true,
      network_interface: "lo",
      cpu_total_compute: 4000,
      cni_path: join(prefix, "lib/cni"),
      cni_config_dir: join(dir, "cni"),
      options: { "fingerprint.allowlist": FINGERPRINTERS, "driver.allowlist": "raw_exec" },
    },
    plugin: [{ raw_exec: { config: { enabled: true } } }],
    consul: { token, service_identity: identity, task_identity: identity },
  });
  start("nomad", "agent", `-config=${config}`);
  const node = await step("Nomad's client is ready", async () =>
    (await get(4646, "nodes"))?.find?.((each: { Status: string }) => each.Status === "ready"),
  );
  const { Attributes } = await get(4646, `node/${node.ID}`);
  assert.deepEqual([Attributes["consul.connect"], Attributes["consul.grpc"]], ["true", "8502"]);
  console.log(`ok  it sees Consul ${Attributes["consul.version"]} with Connect, and the gRPC port`);
  run("nomad", "setup", "consul", "-y", "-jwks-url=http://127.0.0.1:4646/.well-known/jwks.json");
  console.log("ok  `nomad setup consul` creates the auth method for workload identities");

  run("nomad", "job", "run", "-detach", write("shop.hcl", jobOf(envoy)));
  await step("the job registers both sidecars", async () => {
    const names = await get(8500, "catalog/services");
    return "web-sidecar-proxy" in names && "api-sidecar-proxy" in names;
  });
  const [{ ID }] = await get(4646, "job/shop/allocations");
  await step("its hook gets both bootstraps from `consul connect envoy`, and all tasks run", async () => {
    const states = Object.values<{ State: string }>((await get(4646, `allocation/${ID}`)).TaskStates ?? {});
    return states.length === 4 && states.every(({ State }) => State === "running");
  });
  const logs = join(dir, "nomad/alloc", ID, "alloc/logs");
  const answers = (text: string) => (): boolean =>
    readFileSync(join(logs, "web.stdout.0"), "utf8").endsWith(`${text}\n`.repeat(5));
  run("consul", "intention", "create", "web", "api");
  await step("with an intention, web gets api's reply through both sidecars", answers("hello"));
  console.log(run("consul", "xds", "status"));
  run("consul", "intention", "delete", "web", "api");
  await step("once that is deleted, web is refused", answers("refused"));
  run("nomad", "job", "stop", "-detach", "shop");
  await step(
    "stopping the job deregisters its services",
    async () => !("web" in (await get(8500, "catalog/services"))),
  );
}

const [first, ...rest] = process.argv.slice(2);
if (first !== INSIDE) process.exit(installAndEnter(first));
try {
  await prove(...(rest as [string, string]));
  process.exit(0);
} catch (error) {
  const names = existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: "utf8" }) : [];
  for (const name of names.filter((each) => /^\w+\.log$|\/logs\/[^.].*\.stderr\.0$/.test(each)))
    console.error(`---- ${name}\n${readFileSync(join(dir, name), "utf8").split("\n").slice(-25).join("\n")}`);
  console.error(error);
  process.exit(1);
}
