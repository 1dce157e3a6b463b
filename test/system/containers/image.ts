// Runs the image's entry point without a container engine: in a root folder that the Containerfile's own steps set up,
// with its own processes, mounts, host name and network. This machine's /usr stands in for the base image, Node for the
// single executable, and the agent is process 1 instead of tini.
//
// IMAGE_ROOT names the root folder of an image that was really built, as from `buildah mount`. Hardened containers then
// run on that. They add their mount points to it.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { Network } from "../clusters/network.ts";
import { captures, read, root } from "../docs/files.ts";

const FILE = read("packaging/Containerfile")
  .replaceAll("\\\n", "")
  .split(/^FROM /m)
  .at(-1)!;
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const ENTRY = JSON.parse(captures(FILE, /^ENTRYPOINT (.*)/gm)[0]!) as string[];
const { IMAGE_ROOT } = process.env;
const VOLUMES = captures(FILE, /^VOLUME (.*)/gm)[0]!.split(" ");
const NODE = fs.realpathSync(process.execPath);
const PROJECT = ["package.json", "dist", "node_modules", "runtimes", "src"].filter((name) =>
  fs.existsSync(join(root, name)),
);

export interface Options {
  /** As after the image's name in `docker run`. */
  readonly command?: string | readonly string[];
  /** The entry point of another image, which has Node and a copy of the executable. */
  readonly entry?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Folders of this machine, by their place in the container. A place may end in ":ro". */
  readonly volumes?: Readonly<Record<string, string>>;
  readonly hostname?: string;
  /** Its number in the network. */
  readonly place?: number;
  readonly user?: number;
  /** Its root folder is read-only, and no program in it can gain privileges. */
  readonly isHardened?: boolean;
  /** Runs this file of a released version as user 8500, as that version's image did. */
  readonly released?: string;
}

export class Engine {
  readonly network: Network;
  readonly #dir = temporaryDir();
  readonly #started: Container[] = [];
  readonly #hosts = join(this.#dir.path, "hosts");
  #count = 0;

  /** @param names the host names that resolve, by their place in the network */
  constructor(t: TestContext, names: readonly string[]) {
    this.network = Network.make(names.length, "private");
    this.resolve(names.map((name) => [name]));
    t.after(async () => {
      await Promise.all(this.#started.map((container) => container.stop("SIGKILL")));
      this.network.remove();
      this.#dir.remove();
    });
  }

  /** Sets the names of each place, also for running containers. Places may share a name. */
  resolve(names: readonly (readonly string[])[]): void {
    const { places } = this.network;
    const lines = names.flatMap((each, at) => each.map((name) => `${places[at]!.address} ${name}\n`));
    // Overwritten and not emptied first, so that no lookup sees an empty file.
    const text = `127.0.0.1 localhost\n${lines.join("")}`.padEnd(4096, "\n");
    fs.writeFileSync(this.#hosts, text, { flag: fs.existsSync(this.#hosts) ? "r+" : "w", mode: 0o644 });
  }

  /** A new folder with these files, which only their owner can read unless that is root. */
  volume(files: Readonly<Record<string, string>> = {}, owner: string = "0:0"): string {
    const path = join(this.#dir.path, `volume-${this.#count++}`);
    fs.mkdirSync(path);
    for (const [name, text] of Object.entries(files)) write(join(path, name), text);
    execFileSync("chown", ["-R", owner, path]);
    execFileSync("chmod", ["-R", owner === "0:0" ? "go=rX" : "go=", path]);
    return path;
  }

  run(options: Options): Container {
    const { command = [], env = {}, volumes = {}, hostname = "box", place = 0, user, isHardened, released } = options;
    const built = isHardened && !options.entry ? IMAGE_ROOT : undefined;
    const top = built ?? this.#rootFolder();
    const fromEngine = [
      ["/dev/null", "/dev/null"],
      ["/dev/urandom", "/dev/urandom"],
      [this.#hosts, "/etc/hosts:ro"],
    ];
    const standIns = [
      ["/usr", "/usr:ro"],
      [`${top}/local`, "/usr/local"],
      [NODE, "/opt/node:ro"],
      // One by one, because the project's own folder may be closed to other users.
      ...PROJECT.map((name) => [join(root, name), `/opt/project/${name}:ro`]),
      ...(released === undefined ? [] : [[dirname(released), "/opt/released:ro"]]),
    ];
    const mount = ([from, to]: string[]): string => {
      const [path, mode = "rw"] = to!.split(":");
      if (fs.statSync(from!).isDirectory()) fs.mkdirSync(top + path, { recursive: true });
      else if (!fs.existsSync(top + path)) write(top + path, "");
      return `mount --bind -o ${mode} '${from}' '${top}${path}'`;
    };
    // An engine gives each VOLUME a folder with a random name.
    const unnamed = VOLUMES.filter((path) => !(path in volumes)).map((path) => {
      const folder = `${this.#dir.path}/unnamed-${this.#count++}/${"0a".repeat(32)}/_data`;
      return `mkdir -p ${dirname(folder)}; cp -a ${top}${path} ${folder}; mount --bind ${folder} ${top}${path}`;
    });
    const own = Object.entries(volumes).map(([to, from]) => [from, to]);
    const setUp = `chroot ${top} sh -ec '${captures(FILE, /^RUN (?!apt-get)(.*)/gm).join(";")}' 2>${top}/tmp/setup.log`;
    const id = released === undefined ? user : 8500;
    const script = [
      `mount --bind ${top} ${top}; mount -t proc proc ${top}/proc; echo ${hostname} >/proc/sys/kernel/hostname`,
      ...fromEngine.map(mount),
      ...(built === undefined ? [...standIns.map(mount), setUp] : []),
      ...unnamed,
      // Late, because the image's steps would change their owners.
      ...own.map(mount),
      isHardened ? `mount -o remount,bind,ro ${top}` : "",
      `exec ${isHardened ? "setpriv --no-new-privs" : ""} chroot ${id ? `--userspec=${id}:${id}` : ""} ${top} "$@"`,
    ].join("\n");
    const entry = options.entry ?? (built === undefined ? ENTRY.slice(-1) : ENTRY);
    const program = released === undefined ? entry : ["/opt/node", "/opt/released/cli.mjs"];
    const words = typeof command === "string" ? command.split(" ") : command;
    let variables = Object.fromEntries(captures(FILE, /^ENV (.*)/gm).map((line) => line.split("=")));
    const { enter, address } = this.network.places[place]!;
    const unshare = ["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child"];
    if (options.entry) {
      fs.symlinkSync("/opt/node", `${top}/local/bin/node`);
      // Such an image has neither our variables, nor the link that leads `proconsul` through our entry point.
      variables = { PATH: PATH.replace("/usr/local/sbin:", "") };
    }
    const line = [...enter, ...unshare, "sh", "-ec", script, "sh", ...program, ...words];
    const container = new Container(line, { PATH, HOME: "/root", ...variables, ...env }, address, user);
    this.#started.push(container);
    return container;
  }

  #rootFolder(): string {
    const top = join(this.#dir.path, `root-${this.#count++}`);
    for (const name of ["proc", "tmp", "var/lib", "var/log", "local/sbin"])
      fs.mkdirSync(join(top, name), { recursive: true });
    for (const name of ["bin", "sbin", "lib", "lib64"]) fs.symlinkSync(`usr/${name}`, join(top, name));
    write(`${top}/etc/passwd`, "root:x:0:0::/root:/bin/sh\n");
    write(`${top}/etc/group`, "root:x:0:\n");
    write(`${top}/etc/host.conf`, "multi on\n");
    const tool = toolFile().replace(root, "/opt/project/");
    write(`${top}/local/bin/proconsul`, `#!/bin/sh\nexec /opt/node ${tool} "$@"\n`, 0o755);
    const [, from, to] = /^COPY \S+ \/src\/(packaging\S+) \/usr(\S+)/m.exec(FILE)!;
    fs.copyFileSync(join(root, from!), top + to!);
    fs.chmodSync(`${top}/tmp`, 0o1777);
    return top;
  }
}

function write(path: string, text: string, mode = 0o644): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, text, { mode });
}

export class Container {
  log = "";
  /** The output of the last `exec` that failed. */
  lastFailure = "";
  readonly address: string;
  /** Its exit code. */
  readonly ended: Promise<number | null>;
  readonly #child;
  readonly #env: Record<string, string>;
  readonly #asUser: readonly string[];

  constructor([program, ...words]: readonly string[], env: Record<string, string>, address: string, user?: number) {
    this.#asUser = user === undefined ? [] : [`--setuid=${user}`, `--setgid=${user}`];
    this.address = address;
    this.#env = env;
    this.#child = spawn(program!, words, { env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream.on("data", (chunk) => (this.log += chunk));
    this.ended = once(this.#child, "close").then(([code]) => code);
  }

  /** The ID of its first process, as this machine sees it; 0 if there is none. */
  get pid(): number {
    try {
      return Number(fs.readFileSync(`/proc/${this.#child.pid}/task/${this.#child.pid}/children`, "utf8"));
    } catch {
      return 0;
    }
  }

  /** The user and group of its first process. */
  get user(): string {
    return captures(fs.readFileSync(`/proc/${this.pid}/status`, "utf8"), /^[UG]id:\s+(\d+)/gm).join(":");
  }

  /**
   * Waits until its agent handles signals, which is the last step of a start. It fails at once if the container ends.
   */
  async started(): Promise<this> {
    const catchesHangUp = (): boolean => {
      try {
        const status = fs.readFileSync(`/proc/${this.pid}/status`, "utf8");
        return /^SigCgt:.*[13579bdf]$/m.test(status);
      } catch {
        return false;
      }
    };
    const isUp = (): boolean => this.log.includes("Starting Proconsul agent") && catchesHangUp();
    await eventually("the start", () => isUp() || this.#child.exitCode !== null).catch(() => {});
    assert.ok(isUp(), this.log);
    return this;
  }

  /** As `docker exec`. Returns the output, or null if the command fails. */
  exec(command: string | readonly string[], variables: Readonly<Record<string, string>> = {}): Promise<string | null> {
    const words = typeof command === "string" ? command.split(" ") : command;
    const enter = [`--target=${this.pid}`, "--mount", "--uts", "--pid", "--net", "--root", ...this.#asUser];
    const env = { ...this.#env, ...variables };
    return new Promise((resolve) => {
      execFile("nsenter", [...enter, "env", "-C", "/", ...words], { env }, (error, out, problem) => {
        if (error) this.lastFailure = out + problem;
        resolve(error ? null : out.trim());
      });
    });
  }

  /** Repeats a command until it succeeds, and returns its output. */
  async untilWorks(
    command: string | readonly string[],
    variables: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const attempt = async () => {
      const out = await this.exec(command, variables);
      return out !== null && { out };
    };
    return (
      await eventually(String(command), attempt).catch(() =>
        assert.fail(`${command}\n${this.lastFailure}\n${this.log}`),
      )
    ).out;
  }

  /** Signals its first process, and returns the exit code. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    try {
      if (this.#child.exitCode === null && this.#child.signalCode === null)
        process.kill(this.pid || this.#child.pid!, signal);
    } catch {
      // It has just ended.
    }
    return this.ended;
  }
}
