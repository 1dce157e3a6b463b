// The four gRPC libraries, from their makers' packages, behind one small program each.
//
// A program reads lines of fields between tabs: a target, a method, a count, and then names and values of metadata. It
// makes that many calls at once, and prints their outcomes on one line: the reply, or "!", the status and its message.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { childEnvironment } from "../../support/process.ts";

const CLIENTS = fileURLToPath(new URL("clients/", import.meta.url));
const VERSIONS = { python: "1.86.1", go: "1.86.0", java: "1.86.0" };

export type Library = "node" | keyof typeof VERSIONS;

/** Node's library is a development dependency. `.ci/mesh-proofs` names the others too, and a folder for them. */
export const LIBRARIES = (process.env.GRPC_LIBRARIES ?? "node").split(",") as Library[];

/** Installs a library unless that was done before, and returns the command of its program. */
export function install(library: Library): string[] {
  if (library === "node") return [process.execPath, join(CLIENTS, "node-child.ts")];
  const folder = process.env.GRPC_LIBRARIES_DIR;
  const version = VERSIONS[library];
  if (folder === undefined) throw new Error(`Set GRPC_LIBRARIES_DIR to a folder in which to install ${library}`);
  const cwd = join(folder, `${library}-${version}`);
  const { steps, command } = {
    python: {
      steps: ["python3 -m venv .", `bin/pip install -q --only-binary=:all: grpcio==${version}`],
      command: [join(cwd, "bin/python"), join(CLIENTS, "python/client.py")],
    },
    go: {
      steps: [`go get google.golang.org/grpc@v${version}`, "go mod tidy", "go build -o client ."],
      command: [join(cwd, "client")],
    },
    java: {
      steps: [
        `mvn -B -q -Dgrpc.version=${version} -DoutputDirectory=lib dependency:copy-dependencies`,
        "javac -cp lib/* Client.java",
      ],
      command: ["java", "-XX:TieredStopAtLevel=1", "-cp", `${cwd}${delimiter}${join(cwd, "lib/*")}`, "Client"],
    },
  }[library];
  if (existsSync(join(cwd, "installed"))) return command;
  mkdirSync(cwd, { recursive: true });
  cpSync(join(CLIENTS, library), cwd, { recursive: true });
  for (const [program, ...words] of steps.map((step) => step.split(" ")))
    execFileSync(program!, words, { cwd, stdio: "inherit" });
  writeFileSync(join(cwd, "installed"), "");
  return command;
}

export interface Caller {
  readonly name: string;
  /**
   * Makes `count` calls at once to `xds:///service` or a whole target, and returns their outcomes. @throws Error with
   * its log.
   */
  call(service: string, count?: number, metadata?: Record<string, string>, method?: string): Promise<string[]>;
  log(): string;
  stop(): Promise<void>;
}

/** @param bootstrap what `xds bootstrap` printed */
export function startCaller(library: Library, name: string, bootstrap: string): Caller {
  const [program, ...words] = install(library);
  const caFile = /"ca_certificate_file": "(.*)"/.exec(bootstrap)?.[1];
  if (library === "java" && caFile !== undefined) {
    // This library ignores the file in the bootstrap, and uses the JVM's trust store.
    const store = ["-keystore", `${caFile}.p12`, "-storepass", "changeit"];
    execFileSync("keytool", ["-importcert", "-noprompt", "-file", caFile, ...store], { stdio: "ignore" });
    words.unshift(`-Djavax.net.ssl.trustStore=${caFile}.p12`, "-Djavax.net.ssl.trustStorePassword=changeit");
  }
  const child = spawn(program!, words, { env: childEnvironment({ GRPC_XDS_BOOTSTRAP_CONFIG: bootstrap }) });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-4000)));
  child.stdin.on("error", (error) => (log += error.message));
  const closed = once(child, "close");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    name,
    async call(service, count = 1, metadata = {}, method = "/t.T/M") {
      child.stdin.write(
        `${[service.startsWith("xds:") ? service : `xds:///${service}`, method, count, ...Object.entries(metadata).flat()].join("\t")}\n`,
      );
      const line = await lines.next();
      if (line.done) throw new Error(`${name} has ended:\n${log}`);
      return line.value.split("\t");
    },
    log: () => log,
    async stop() {
      child.kill("SIGKILL");
      await closed;
    },
  };
}

if (import.meta.main) for (const library of LIBRARIES) install(library);
