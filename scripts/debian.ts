// Builds a Debian package around the single executable. It needs dpkg-dev, but not root.
//
//   node scripts/debian.ts        writes build/proconsul_<version>_<architecture>.deb
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { VERSION } from "../src/version.ts";
import { type Binary, buildBinary } from "./binary.ts";

type Files = Record<string, string | Buffer>;

/** In Debian, a prerelease must use `~` to sort before its release. */
const version = VERSION.replaceAll("-", "~");
const maintainer = `${process.env["DEBFULLNAME"] ?? "Proconsul contributors"} <${process.env["DEBEMAIL"] ?? "proconsul@example.org"}>`;
const SCRIPTS = ["postinst", "prerm", "postrm"];

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), "utf8");
const gzip = (text: string): Buffer => gzipSync(text, { level: 9 });

/** Writes the package next to the executable, and returns its path. */
export function buildDebian(binary: Binary, compression: "xz" | "none" = "xz"): string {
  const architecture = run("dpkg", ["--print-architecture"]).trim();
  const target = join(dirname(binary.executable), `proconsul_${version}_${architecture}.deb`);
  const work = mkdtempSync(join(tmpdir(), "proconsul-deb-"));
  const umask = process.umask(0o022);
  try {
    const tree = join(work, "debian/proconsul");
    const files = contents(binary);
    write(tree, files);
    write(tree, controlFiles(files));
    write(work, {
      "debian/control": read("packaging/debian/control").replace("@MAINTAINER@", maintainer),
      "debian/changelog": changelog(),
    });
    run("dpkg-shlibdeps", ["--warnings=1", join(tree, "usr/bin/proconsul")], work);
    run("dpkg-gencontrol", [`-P${tree}`], work);
    run("dpkg-deb", ["--root-owner-group", `-Z${compression}`, "--build", tree, target]);
    return target;
  } finally {
    process.umask(umask);
    rmSync(work, { recursive: true, force: true });
  }
}

function contents({ executable, licences }: Binary): Files {
  const completion = (shell: string): string => run(executable, ["completion", shell]);
  const commands = Array.from(
    run(executable, ["--help"]).matchAll(/^ +(\S+) +(.+)$/gm),
    ([, name, about]) => `.TP\n.B ${name}\n${about}.`,
  );
  const monitoring = globSync("monitoring/**/*.{json,yml}", { cwd: join(import.meta.dirname, "..") });
  return {
    ...Object.fromEntries(monitoring.map((path) => [`usr/share/proconsul/${path}`, read(path)])),
    "etc/proconsul.d/proconsul.hcl": read("packaging/debian/proconsul.hcl"),
    // The absolute path keeps an older npm install in /usr/local from being started instead.
    "usr/lib/systemd/system/proconsul.service": read("systemd/proconsul.service")
      .replace("\nExecStart=", "$&/usr/bin/")
      .replace("\n[Unit]\n", "$&Documentation=man:proconsul(1)\n"),
    "usr/bin/proconsul": readFileSync(executable),
    "usr/share/bash-completion/completions/proconsul": completion("bash"),
    "usr/share/fish/vendor_completions.d/proconsul.fish": completion("fish"),
    "usr/share/zsh/vendor-completions/_proconsul": completion("zsh"),
    "usr/share/doc/proconsul/copyright": read("packaging/debian/copyright"),
    "usr/share/doc/proconsul/LICENSES.txt.gz": gzip(readFileSync(licences, "utf8")),
    "usr/share/doc/proconsul/NEWS.gz": gzip(read("CHANGELOG.md")),
    "usr/share/doc/proconsul/changelog.gz": gzip(changelog()),
    "usr/share/lintian/overrides/proconsul": read("packaging/debian/lintian-overrides"),
    "usr/share/man/man1/proconsul.1.gz": gzip(
      read("packaging/debian/proconsul.1").replace("@COMMANDS@", commands.join("\n")),
    ),
  };
}

function controlFiles(files: Files): Files {
  const lists = { "DEBIAN/conffiles": "", "DEBIAN/md5sums": "" };
  for (const [path, content] of Object.entries(files))
    if (path.startsWith("etc/")) lists["DEBIAN/conffiles"] += `/${path}\n`;
    else lists["DEBIAN/md5sums"] += `${createHash("md5").update(content).digest("hex")}  ${path}\n`;
  return {
    ...lists,
    ...Object.fromEntries(SCRIPTS.map((name) => [`DEBIAN/${name}`, read(`packaging/debian/${name}`)])),
  };
}

function changelog(): string {
  const date = new Date(Number(process.env["SOURCE_DATE_EPOCH"]) * 1000 || Date.now());
  const signature = ` -- ${maintainer}  ${date.toUTCString().replace("GMT", "+0000")}`;
  return `proconsul (${version}) unstable; urgency=medium\n\n  * The changes are listed in NEWS.gz.\n\n${signature}\n`;
}

function write(folder: string, files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    const isProgram = path.startsWith("usr/bin/") || SCRIPTS.some((name) => path === `DEBIAN/${name}`);
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content, { mode: isProgram ? 0o755 : 0o644 });
  }
}

function run(program: string, args: readonly string[], cwd?: string): string {
  try {
    return execFileSync(program, args, { cwd, encoding: "utf8" });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw new Error(`${program} was not found. Build on Debian or Ubuntu, with dpkg-dev installed.`, { cause: error });
  }
}

if (import.meta.main) console.log(buildDebian(await buildBinary()));
