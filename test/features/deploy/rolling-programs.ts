// The usual ways to start a web server. Each server listens on $PORT, answers "ok", tells its $VERSION at /version, and
// writes its process ID to server.pid.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

/** It drops all its requests when it is told to stop, so only the drain can save them. */
const SERVER = `
  require("node:fs").writeFileSync("server.pid", String(process.pid));
  require("node:http")
    .createServer({ keepAliveTimeout: 0 }, (request, reply) =>
      request.resume().on("end", () => reply.end(request.url === "/version" ? process.env.VERSION : "ok")))
    .listen(process.env.PORT, "127.0.0.1");
  process.on("SIGTERM", () => process.exit(7));`;

const NGINX_FOLDERS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);

export interface Program {
  /** What stands between the supervisor and `run`. */
  readonly before?: readonly string[];
  /** For `run`. */
  readonly flags?: readonly string[];
  readonly words: readonly string[];
  /** What the supervisor sends. The default is SIGTERM. */
  readonly signal?: NodeJS.Signals;
  /** The exit codes that may follow that signal. */
  readonly codes: readonly number[];
}

/** By the name of their service. */
export const PROGRAMS = {
  node: { words: [process.execPath, "server.cjs"], codes: [7] },
  // npm ends as its shell does, and only some shells replace themselves with their last command.
  npm: { words: ["npm", "start"], codes: [7, 143] },
  script: { words: ["sh", "start.sh"], codes: [143] },
  tini: { before: ["tini", "-s", "-g", "--"], words: [process.execPath, "server.cjs"], codes: [7] },
  nginx: {
    flags: ["-stop-signal=SIGQUIT"],
    words: ["nginx", "-p", ".", "-c", "nginx.conf"],
    signal: "SIGQUIT",
    codes: [0],
  },
} as const satisfies Record<string, Program>;

/** Writes the files of all programs into one instance's folder. */
export function writePrograms(folder: string, port: number, version: string): void {
  const files = {
    "server.cjs": SERVER,
    "package.json": JSON.stringify({ scripts: { start: "node server.cjs" } }),
    ".npmrc": "update-notifier=false\nlogs-max=0\n",
    "start.sh": "echo Starting the server\nnode server.cjs\n",
    "nginx.conf": `daemon off; worker_processes 2; user root; pid server.pid; error_log stderr; events {}
      http { access_log off; ${NGINX_FOLDERS.join(" ")} server { listen 127.0.0.1:${port};
        location / { return 200 ok; } location = /version { return 200 ${version}; } } }`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
}

/** For a test's `skip`: false, or the reason why these programs cannot run. */
export function programsUnavailable(): string | false {
  const missing = ["tini", "nginx", "jq"].find((name) => spawnSync("sh", ["-c", `command -v ${name}`]).status !== 0);
  return missing !== undefined && `${missing} is not installed`;
}
