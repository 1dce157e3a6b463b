// Servers that answer oddly, for the checks of `odd-checks.ts`. They listen on loopback, and need Node and openssl.
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createSecureServer, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";

/** What a server does with a request, which it gets as Latin-1. A text is sent, and ends the connection. */
export type Reply = string | ((request: string, socket: Socket) => string | void);

export const OK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

/** How to make a self-signed certificate. */
export interface CertificateKind {
  /** The argument of `openssl req -newkey`, with further options. */
  key?: string;
  subject?: string;
  /** The lines of an extension file. Without any, the certificate has version 1 before OpenSSL 3.2. */
  extensions?: string[];
  digest?: string;
}

/** Opens servers, and closes them all together. Each method resolves with a port. */
export class OddServers {
  readonly #closers = new Set<() => void>();
  readonly #certificates = new Map<string, { key: string; cert: string }>();

  plain(reply: Reply, host = "127.0.0.1"): Promise<number> {
    return this.listen(createServer(answering(reply)), host);
  }

  tls(options: TlsOptions, kind: CertificateKind = {}, reply: Reply = OK): Promise<number> {
    const ciphers = "DEFAULT:@SECLEVEL=0";
    return this.listen(createTlsServer({ ciphers, ...this.certificate(kind), ...options }, answering(reply)));
  }

  /** Speaks only HTTP/2. */
  http2(isSecure: boolean, serve: (stream: ServerHttp2Stream, path: string) => void, host?: string): Promise<number> {
    const options = { maxSendHeaderBlockLength: 1 << 20 };
    const server = isSecure ? createSecureServer({ ...options, ...this.certificate() }) : createHttp2Server(options);
    server.on("stream", (stream: ServerHttp2Stream, headers: Record<string, string>) => {
      stream.on("error", () => {}).resume();
      serve(stream, headers[":path"] ?? "");
    });
    return this.listen(server, host);
  }

  async udp(): Promise<number> {
    const socket = createSocket("udp4", (_message, from) => socket.send("pong", from.port, from.address));
    await once(socket.bind(0, "127.0.0.1"), "listening");
    this.#closers.add(() => socket.close());
    return socket.address().port;
  }

  async listen(server: Server, host = "127.0.0.1"): Promise<number> {
    server.on("connection", (socket: Socket) => {
      const close = (): void => void socket.destroy();
      this.#closers.add(close);
      socket.on("error", close).once("close", () => this.#closers.delete(close));
    });
    await once(server.listen(0, host), "listening");
    this.#closers.add(() => server.close());
    return (server.address() as AddressInfo).port;
  }

  certificate(kind: CertificateKind = {}): { key: string; cert: string } {
    const name = JSON.stringify(kind);
    const made = this.#certificates.get(name) ?? selfSigned(kind);
    this.#certificates.set(name, made);
    return made;
  }

  close(): void {
    for (const close of this.#closers) close();
    this.#closers.clear();
  }
}

function answering(reply: Reply): (socket: Socket) => void {
  return (socket) => {
    let request = "";
    const hear = (chunk: Buffer): void => {
      request += chunk.toString("latin1");
      const end = request.indexOf("\r\n\r\n");
      const length = Number(/^content-length: (\d+)/im.exec(request)?.[1] ?? 0);
      if (end < 0 || request.length < end + 4 + length) return;
      socket.off("data", hear);
      const said = typeof reply === "string" ? reply : reply(request, socket);
      if (said !== undefined) socket.end(said, "latin1");
    };
    socket.on("error", () => {}).on("data", hear);
  };
}

function selfSigned(kind: CertificateKind): { key: string; cert: string } {
  const { key = "ec -pkeyopt ec_paramgen_curve:P-256", subject = "/CN=svc.test", digest = "sha256" } = kind;
  const { extensions = ["subjectAltName=DNS:svc.test"] } = kind;
  const cwd = mkdtempSync(join(tmpdir(), "odd-tls-"));
  const openssl = (words: string, ...more: string[]): void =>
    void execFileSync("openssl", [...words.split(" "), ...more], { cwd, stdio: "ignore" });
  try {
    const added = extensions.flatMap((line) => ["-addext", line]);
    openssl(`req -new -nodes -keyout key -out request -newkey ${key} -subj`, subject, ...added);
    const copied = added.length === 0 ? "" : " -copy_extensions copy";
    openssl(`x509 -req -in request -signkey key -out cert -days 2${key === "ed25519" ? "" : ` -${digest}`}${copied}`);
    return { key: readFileSync(join(cwd, "key"), "utf8"), cert: readFileSync(join(cwd, "cert"), "utf8") };
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
