// HAProxy and nginx with the manual's configurations. Only addresses and paths differ.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startProgram } from "./programs.ts";

const MANUAL = readFileSync(new URL("../../docs/operating/load-balancers.md", import.meta.url), "utf8");
const NEW_CERTIFICATE =
  "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=front -addext subjectAltName=IP:127.0.0.1";
const FOLDERS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);

const wholeNginx = (site: string): string =>
  `daemon off; master_process off; user root; pid nginx.pid; error_log stderr warn; events { worker_connections 8000; }
  http { access_log off; ${FOLDERS.join(" ")} ${site} }`;

export function startBalancer(
  name: string,
  hosts: readonly string[],
  agentCaFile: string,
): { address: string; caFile: string; balancerPid: number } {
  const isNginx = name === "nginx";
  const port = isNginx ? "444" : "443";
  const dir = mkdtempSync(join(tmpdir(), name));
  const caFile = join(dir, "front.pem");
  writeFileSync(caFile, execFileSync("openssl", NEW_CERTIFICATE.split(" "), { stdio: "pipe" }));
  const config = new RegExp(`^## ${name}\n.*?^\`{3}\\w+\n(.*?)^\`{3}`, "ms")
    .exec(MANUAL)![1]!
    .replace("443", port)
    .replaceAll(/10\.0\.0\.(\d)/g, (_, n) => hosts[n - 1]!)
    .replaceAll("/etc/proconsul.d/tls/agent-ca.pem", agentCaFile)
    .replaceAll("/etc/ssl/private/proconsul.pem", caFile);
  const file = join(dir, "config");
  writeFileSync(file, isNginx ? wholeNginx(config) : config);
  const command = isNginx ? ["nginx", "-p", dir, "-c", file] : ["haproxy", "-db", "-f", file];
  return { address: `https://127.0.0.1:${port}`, caFile, balancerPid: startProgram(name, command).pid };
}
