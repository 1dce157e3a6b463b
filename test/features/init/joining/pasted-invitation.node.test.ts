// An invitation that mail has wrapped, pasted at a real terminal.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { formatInvitation } from "../../../../src/features/init/joining/invitation-text.ts";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { forShell } from "../../../../src/util/shell-word.ts";
import { createServer } from "node:net";
import { toolCommand } from "../../../support/process.ts";

const skip = spawnSync("script", ["--version"]).status !== 0 && "script from util-linux is missing";

const TAKEN = /Cannot join, and the invitation was not sent/;
const PASTES: [string, (word: string) => string, RegExp][] = [
  ["a wrapped invitation is read whole", (word) => `${word.replaceAll(/.{1,40}/g, "  > $&\r\n")}>\r\n> Regards`, TAKEN],
  ["an invitation in a code fence and quotes is taken", (word) => `\`\`\`text\n“${word}”\n\`\`\``, TAKEN],
  ["text that is no invitation is refused", () => "Dear colleague\nRegards", /This is not an invitation/],
];

for (const [title, paste, outcome] of PASTES)
  for (const runtime of ["node", "bun", "deno"] as const)
    test(`${title}, and the shell gets none of it (${runtime})`, { skip }, async (t) => {
      const { path, remove } = temporaryDir();
      t.after(remove);
      const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
      t.after(() => server.close());
      await once(server, "listening");
      const servers = [`127.0.0.1:${(server.address() as { port: number }).port}`];
      const bytes = new Uint8Array(32);
      const word = formatInvitation({
        authorityHash: bytes,
        secret: bytes,
        datacenter: "dc1",
        domain: "consul",
        servers,
      });
      const init = [
        ...toolCommand(runtime),
        "init",
        "-join=-",
        "-node=n",
        "-advertise=127.0.0.1",
        `-data-dir=${path}/data`,
        `-config-dir=${path}/etc`,
      ];
      const line = `${init.map(forShell).join(" ")}; echo ended; read rest; echo "rest=[$rest]"`;
      const terminal = spawn("script", ["-qec", line, "/dev/null"]);
      t.after(() => terminal.kill());
      let shown = "";
      terminal.stdout.on("data", (chunk) => (shown += chunk));
      await eventually("the prompt", () => shown.includes("Paste the invitation"));
      terminal.stdin.write(paste(word));
      await eventually("the end of init", () => shown.includes("ended"));
      terminal.stdin.write("next\n");
      await eventually("the next line", () => /rest=\[.*\]/.test(shown));
      assert.match(shown, outcome);
      assert.match(shown, /rest=\[next\]/);
    });
