// Reads the Compose file and the Kubernetes manifest, and says what an engine or a kubelet would make of them.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { basename, join } from "node:path";
import { parse, parseAllDocuments } from "yaml";
import { captures, read } from "../docs/files.ts";
import type { Engine, Options } from "./image.ts";

/** What differs between two starts of one container. */
export interface Start {
  readonly engine: Engine;
  /** The folder that `proconsul secrets` wrote. */
  readonly secrets: string;
  readonly data: string;
  readonly address: string;
}

/** One container of an example. */
export interface Unit {
  readonly hostname: string;
  /** The names that lead to it while it runs. */
  readonly names: readonly string[];
  /** More names, which lead to it while it is ready. */
  readonly readyNames: readonly string[];
  readonly readiness: readonly string[];
  /** If one of these ports stays closed, the container is restarted. */
  readonly probedPorts: readonly number[];
  newVolume(engine: Engine, secrets: string): string;
  options(start: Start): Options;
}

export interface Example {
  readonly name: string;
  /** The servers, after the file was edited for that number as the manual says. */
  servers(count: number): Unit[];
  /** The example's app. The first instance has the number 1. */
  web(number: number): Unit;
  /** The lists of `addresses` that the manual gives to apps. */
  readonly addresses: readonly (readonly string[])[];
}

const expecting = (text: string, count: number): string =>
  text.replace("-bootstrap-expect=3", `-bootstrap-expect=${count}`);
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

const APP_IMAGE = read("examples/app/Dockerfile");

/** What the app's Dockerfile makes. */
function appImage(engine: Engine, volumes: Record<string, string>): Pick<Options, "entry" | "volumes"> {
  const [, file, folder] = /^COPY (\w\S*) (\S+)\/$/m.exec(APP_IMAGE)!;
  return {
    entry: JSON.parse(captures(APP_IMAGE, /^ENTRYPOINT (.*)/gm)[0]!),
    volumes: { [folder!]: engine.volume({ [file!]: read(`examples/app/${file}`) }), ...volumes },
  };
}

interface Service {
  command: string;
  hostname: string;
  user: string;
  read_only: boolean;
  env_file: string;
  environment: Record<string, string>;
  volumes: [string];
  healthcheck: { test: string[] };
}

function composeServices(count: number): Record<string, Service> {
  return parse(expecting(read("examples/compose/compose.yaml"), count), { merge: true }).services;
}

function composeUnit(service: Service): Unit {
  const { command, hostname, user, environment } = service;
  return {
    hostname,
    names: [hostname],
    readyNames: [],
    readiness: service.healthcheck.test.slice(1),
    probedPorts: [],
    // A new named volume gets the owner of the image's folder.
    newVolume: (engine) => engine.volume({}, "8500:8500"),
    options({ secrets, data }) {
      const line = fs.readFileSync(join(secrets, basename(service.env_file)), "utf8");
      const [, name, value] = /^(\w+)=(\S+)\n$/.exec(line)!;
      return {
        command,
        hostname,
        user: parseInt(user),
        isHardened: service.read_only,
        env: { [name!]: value!, ...environment },
        volumes: { [service.volumes[0].split(":")[1]!]: data },
      };
    },
  };
}

/** The app's service, copied as the manual says. */
function composeWeb(number: number): Unit {
  const hostname = `web${number}`;
  const service: Service = JSON.parse(JSON.stringify(composeServices(3).web1).replaceAll("web1", hostname));
  const [, from, to] = /^\.\/secrets\/(\S+?):(.*)/.exec(service.volumes[0])!;
  assert.ok(!("network_mode" in service));
  return {
    hostname,
    names: [hostname],
    readyNames: [],
    // Without a health check, Compose waits only for the start.
    readiness: ["true"],
    probedPorts: [],
    newVolume: (_, secrets) => join(secrets, from!),
    options: ({ engine, data }) => ({
      ...appImage(engine, { [to!]: data }),
      command: service.command,
      hostname: service.hostname,
      user: parseInt(service.user),
      isHardened: service.read_only,
    }),
  };
}

export const CLIENT_AGENT: Unit = composeUnit(composeServices(3).client1!);

export const COMPOSE: Example = {
  name: "the Compose file",
  servers(count) {
    const services = composeServices(count);
    const names = numbers(count).map((at) => `server${at + 1}`);
    return names.map((hostname) => composeUnit(services[hostname] ?? { ...services.server3!, hostname }));
  },
  web: composeWeb,
  addresses: [numbers(3).map((at) => `https://server${at + 1}:8501`)],
};

interface Pod {
  securityContext: { runAsUser: number; fsGroup: number };
  volumes: [{ name: string; secret: { defaultMode: number } }];
  containers: [
    {
      args: string[];
      env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
      startupProbe: { tcpSocket: { port: number } };
      livenessProbe: { tcpSocket: { port: number } };
      readinessProbe: { exec: { command: string[] }; httpGet: { path: string; port: number } };
      securityContext: { readOnlyRootFilesystem: boolean };
      volumeMounts: { name: string; mountPath: string }[];
    },
  ];
}

interface Resource {
  kind: string;
  metadata: { name: string; namespace: string };
  spec: { serviceName: string; publishNotReadyAddresses?: boolean; template: { spec: Pod } };
}

/** Fills a Secret's volume as a kubelet does: each file is a link into `..data`, which an update replaces in one step. */
function mountSecret({ securityContext, volumes }: Pod, volume: string, files: readonly string[]): void {
  const version = fs.mkdtempSync(`${volume}/..`);
  fs.chmodSync(version, 0o755);
  for (const file of files) {
    const name = basename(file);
    fs.copyFileSync(file, join(version, name));
    fs.chownSync(join(version, name), 0, securityContext.fsGroup);
    fs.chmodSync(join(version, name), volumes[0].secret.defaultMode);
    if (!fs.existsSync(join(volume, name))) fs.symlinkSync(`..data/${name}`, join(volume, name));
  }
  fs.symlinkSync(basename(version), join(volume, "..next"));
  fs.renameSync(join(volume, "..next"), join(volume, "..data"));
}

function podOptions({ securityContext, containers: [container] }: Pod, hostname: string, address: string): Options {
  const fields = new Map(Object.entries({ "status.podIP": address, "metadata.name": hostname }));
  const env = Object.fromEntries(
    container.env.map(({ name, value, valueFrom }) => [
      name,
      value ?? fields.get(valueFrom!.fieldRef.fieldPath) ?? assert.fail(name),
    ]),
  );
  return {
    command: container.args.map((word) => word.replace(/\$\((\w+)\)/, (_, name: string) => env[name]!)),
    hostname,
    user: securityContext.runAsUser,
    isHardened: container.securityContext.readOnlyRootFilesystem,
    env,
  };
}

function pod(resources: readonly Resource[], ordinal: number): Unit {
  const { metadata, spec } = resources.find(({ kind }) => kind === "StatefulSet")!;
  const { securityContext, containers, volumes } = spec.template.spec;
  const [container] = containers;
  const hostname = `${metadata.name}-${ordinal}`;
  const inFull = (name: string): string[] =>
    ["svc", "svc.cluster.local"].map((end) => `${name}.${metadata.namespace}.${end}`);
  const namesIf = (isEarly: boolean): string[] =>
    resources
      .filter((each) => each.kind === "Service" && (each.spec.publishNotReadyAddresses ?? false) === isEarly)
      .flatMap(({ metadata: { name } }) => (name === spec.serviceName ? [name, `${hostname}.${name}`] : [name]))
      .flatMap(inFull);
  return {
    hostname,
    names: namesIf(true),
    readyNames: namesIf(false),
    readiness: container.readinessProbe.exec.command,
    probedPorts: [container.startupProbe.tcpSocket.port, container.livenessProbe.tcpSocket.port],
    newVolume(engine) {
      // A kubelet gives a volume to the group, and root stays its owner.
      const path = engine.volume({ "lost+found/.keep": "" }, `0:${securityContext.fsGroup}`);
      execFileSync("chmod", ["-R", "u=rwX,g=rwXs,o=rX", path]);
      return path;
    },
    options({ engine, secrets, data, address }) {
      const secret = engine.volume();
      mountSecret(spec.template.spec, secret, [join(secrets, "server.env")]);
      const mounts = container.volumeMounts.map(({ name, mountPath }) =>
        name === volumes[0].name ? [`${mountPath}:ro`, secret] : [mountPath, data],
      );
      return { ...podOptions(spec.template.spec, hostname, address), volumes: Object.fromEntries(mounts) };
    },
  };
}

const WEB_POD = (parse(read("examples/kubernetes/app.yaml")) as Resource).spec.template.spec;

/** Brings the files of the app's Secret to one pod's volume. */
export function mountWebSecret(volume: string, secrets: string): void {
  const files = fs.readdirSync(join(secrets, "web")).map((name) => join(secrets, "web", name));
  mountSecret(WEB_POD, volume, files);
}

function webPod(number: number): Unit {
  const hostname = `web-${number}`;
  const [{ readinessProbe, volumeMounts }] = WEB_POD.containers;
  const { path, port } = readinessProbe.httpGet;
  return {
    hostname,
    names: [],
    readyNames: [],
    readiness: ["curl", "-fsS", `http://127.0.0.1:${port}${path}`],
    probedPorts: [],
    newVolume(engine, secrets) {
      const volume = engine.volume();
      mountWebSecret(volume, secrets);
      return volume;
    },
    options: ({ engine, data, address }) => ({
      ...appImage(engine, { [`${volumeMounts[0]!.mountPath}:ro`]: data }),
      ...podOptions(WEB_POD, hostname, address),
    }),
  };
}

export const KUBERNETES: Example = {
  name: "the Kubernetes manifest",
  servers(count) {
    const documents = parseAllDocuments(expecting(read("examples/kubernetes/proconsul.yaml"), count));
    const resources = documents.map((each) => each.toJS() as Resource);
    return numbers(count).map((at) => pod(resources, at));
  },
  web: webPod,
  addresses: [
    numbers(3).map((at) => `https://proconsul-${at}.servers.proconsul.svc:8501`),
    ["https://proconsul.proconsul.svc:8501"],
  ],
};
