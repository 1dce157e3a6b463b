// Reads the Compose file and the Kubernetes manifest, and says what an engine or a kubelet would make of them.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { basename, join } from "node:path";
import { parse, parseAllDocuments } from "yaml";
import { read } from "../docs/files.ts";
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
  newVolume(engine: Engine): string;
  options(start: Start): Options;
}

export interface Example {
  readonly name: string;
  /** The servers, after the file was edited for that number as the manual says. */
  servers(count: number): Unit[];
  /** The lists of `addresses` that the manual gives to apps. */
  readonly addresses: readonly (readonly string[])[];
}

const expecting = (text: string, count: number): string =>
  text.replace("-bootstrap-expect=3", `-bootstrap-expect=${count}`);
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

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

export const CLIENT_AGENT: Unit = composeUnit(composeServices(3).client1!);

export const COMPOSE: Example = {
  name: "the Compose file",
  servers(count) {
    const services = composeServices(count);
    const names = numbers(count).map((at) => `server${at + 1}`);
    return names.map((hostname) => composeUnit(services[hostname] ?? { ...services.server3!, hostname }));
  },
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
      readinessProbe: { exec: { command: string[] } };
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
  /** A kubelet gives a volume to the group, and root stays its owner. */
  const groupVolume = (engine: Engine, files: Record<string, string>, mode: string): string => {
    const path = engine.volume(files, `0:${securityContext.fsGroup}`);
    execFileSync("chmod", ["-R", mode, path]);
    return path;
  };
  return {
    hostname,
    names: namesIf(true),
    readyNames: namesIf(false),
    readiness: container.readinessProbe.exec.command,
    probedPorts: [container.startupProbe.tcpSocket.port, container.livenessProbe.tcpSocket.port],
    newVolume: (engine) => groupVolume(engine, { "lost+found/.keep": "" }, "u=rwX,g=rwXs,o=rX"),
    options({ engine, secrets, data, address }) {
      const text = fs.readFileSync(join(secrets, "server.env"), "utf8");
      const secret = groupVolume(engine, { "..data/server.env": text }, "a=rX");
      fs.chmodSync(join(secret, "..data/server.env"), volumes[0].secret.defaultMode);
      fs.symlinkSync("..data/server.env", join(secret, "server.env"));
      const env = Object.fromEntries(
        container.env.map(({ name, value, valueFrom }) => {
          if (valueFrom) assert.equal(valueFrom.fieldRef.fieldPath, "status.podIP");
          return [name, value ?? address];
        }),
      );
      const mounts = container.volumeMounts.map(({ name, mountPath }) =>
        name === volumes[0].name ? [`${mountPath}:ro`, secret] : [mountPath, data],
      );
      return {
        command: container.args.map((word) => word.replace(/\$\((\w+)\)/, (_, name: string) => env[name]!)),
        hostname,
        user: securityContext.runAsUser,
        isHardened: container.securityContext.readOnlyRootFilesystem,
        env,
        volumes: Object.fromEntries(mounts),
      };
    },
  };
}

export const KUBERNETES: Example = {
  name: "the Kubernetes manifest",
  servers(count) {
    const documents = parseAllDocuments(expecting(read("examples/kubernetes/proconsul.yaml"), count));
    const resources = documents.map((each) => each.toJS() as Resource);
    return numbers(count).map((at) => pod(resources, at));
  },
  addresses: [
    numbers(3).map((at) => `https://proconsul-${at}.servers.proconsul.svc:8501`),
    ["https://proconsul.proconsul.svc:8501"],
  ],
};
