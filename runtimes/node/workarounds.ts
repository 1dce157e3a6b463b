// The defects and gaps of Node, Bun and Deno that this folder works around. Other files ask for one of these facts, and
// never for the runtime's name (test/tidy.test.ts checks that).
//
// Each fact says where it is worked around, and the version that ends it. If no release has ended it, "Present in"
// names the version for which the workaround was written, which is the newest that we have tried. To see whether a
// later one still needs it, set the fact to false and do what "Try" says on that version. Paths are relative to this
// folder, and those of tests to test/runtimes/node, unless they start with a top folder.
//
// This file imports no agent code and no `node:` module, so that any command can load it cheaply. It must also
// load without `process`, because `proconsul/testing` reaches it in workerd.

const isBun = "Bun" in globalThis;
const isDeno = "Deno" in globalThis;

/** For messages, and for nothing else. */
export const RUNTIME_NAME: "Node" | "Bun" | "Deno" = isDeno ? "Deno" : isBun ? "Bun" : "Node";

// Certificates

/**
 * The TLS client skips its checks for an X.509 version 1 certificate, or one that is not in strict DER, so it accepts
 * forgeries. tls/deno-chain.ts refuses such certificates, and sockets/web-socket.ts relays a WebSocket through a
 * verified connection. Present in Deno 2.9.6. Try tls/server-chains.test.ts and tls/company-chains.test.ts.
 */
export const SKIPS_CHECKS_OF_ODD_CERTIFICATES: boolean = isDeno;

/**
 * The TLS library accepts chains that OpenSSL refuses, such as one with a weak signature. tls/trust.ts and
 * tls/peer-identity.ts check each chain again. Present in Bun 1.4.5 and Deno 2.9.6. Try tls/chain-verdicts.test.ts.
 */
export const ACCEPTS_WEAK_CHAINS: boolean = isBun || isDeno;

/**
 * The TLS library does not enforce all rules of tls/chain-rules.ts, and does not say which path it has checked. The
 * second check in tls/deno-chain.ts applies all of them. Present in Deno 2.9.6. Try tls/chain-verdicts.test.ts.
 */
export const SKIPS_CHAIN_RULES: boolean = isDeno;

/**
 * The TLS library refuses a leaf that is a CA or is itself trusted, and has other error codes than OpenSSL.
 * tls/unusual-chain.ts verifies such a chain itself. Present in Deno 2.9.6. Try tls/chain-verdicts.test.ts.
 */
export const REFUSES_CA_AS_LEAF: boolean = isDeno;

/**
 * A server cannot tell a caller during the handshake that a certificate is required. tls/agent-tls.ts refuses the
 * caller after the handshake. Assumed for Bun 1.4.5 and Deno 2.9.6, although tls/clients.test.ts passes there without
 * it. Try `curl` without a certificate: it should report the TLS alert "certificate required".
 */
export const CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE: boolean = isBun || isDeno;

/**
 * Extra CAs may be named by DENO_CERT, so tls/machine-authorities.ts reads that too. This is Deno's design, and no
 * version is expected to end it.
 */
export const HAS_OWN_CA_VARIABLE: boolean = isDeno;

// TLS settings

/**
 * A listener ignores `ecdhCurve`, so tls/versions-and-ciphers.ts refuses `tls_ecdh_curves`.
 * Present in Bun 1.4.5 and Deno 2.9.6. Try the test of curves in tls/clients.test.ts, with Node's expectations.
 */
export const CANNOT_RESTRICT_CURVES: boolean = isBun || isDeno;

/**
 * There are only TLS 1.2 and 1.3, with a fixed list of cipher suites. tls/versions-and-ciphers.ts refuses other
 * settings. Present in Deno 2.9.6. Try the test of cipher suites in tls/clients.test.ts, with Node's expectations.
 */
export const HAS_FIXED_TLS_PROTOCOLS: boolean = isDeno;

/**
 * BoringSSL has no security levels, so tls/versions-and-ciphers.ts leaves `@SECLEVEL` out.
 * Present in Bun 1.4.5. No test fails without it. Try a TLS 1.1 client with `tls_min_version = "TLSv1_1"`.
 */
export const LACKS_TLS_SECURITY_LEVELS: boolean = isBun;

/**
 * A TLS client takes neither `secureOptions` nor `ecdhCurve`, so checks/check-tls.ts sets neither.
 * Present in Deno 2.9.6. Try checks/odd-servers.node.test.ts.
 */
export const LACKS_TLS_CLIENT_OPTIONS: boolean = isDeno;

/**
 * A TLS client does not offer the curve P-521 by default, as Go's does. checks/check-tls.ts lists the curves.
 * Present in Bun 1.4.5. Try checks/odd-servers.node.test.ts.
 */
export const OMITS_CURVE_P521: boolean = isBun;

/**
 * There is no `exportKeyingMaterial`, but `getFinished` returns keying material that is exported under a fixed label.
 * tls/channel-binding.ts uses that. Present in Deno 2.9.6. Try tls/channel-binding.node.test.ts.
 */
export const EXPORTS_KEYS_ONLY_AS_FINISHED: boolean = isDeno;

// HTTP

/**
 * `node:http` sends a request again if a reused connection breaks, so a write could be applied twice. peers.ts and
 * consul-transport.ts do not reuse connections for writes, and cli/fetch.ts hides that it does. Present in Deno 2.9.6.
 * Try peers.test.ts.
 */
export const RESENDS_ON_BROKEN_CONNECTION: boolean = isDeno;

/**
 * `node:http` does not notice that a request has ended in the middle of its body. http.ts closes the connection.
 * Present in Deno 2.9.6. Try odd-clients.test.ts.
 */
export const MISSES_TRUNCATED_BODIES: boolean = isDeno;

/**
 * `node:http` reads a whole body from our sockets into memory, although nobody takes it. http.ts pauses the socket.
 * Present in Bun 1.4.5. Try stream-request.test.ts.
 */
export const BUFFERS_UNREAD_BODIES: boolean = isBun;

/**
 * A server that is not listening itself closes each connection after one reply. http/server.ts marks it as listening.
 * Present in Deno 2.9.6. Try tls/clients.test.ts.
 */
export const CLOSES_UNLESS_LISTENING: boolean = isDeno;

/**
 * The parser of `node:http` bypasses a socket's stream, so new bytes may overtake those that were put back with
 * `unshift`. http/server.ts ends the bypass. Present in Deno 2.9.6. Try peers/first-bytes.test.ts.
 */
export const OVERTAKES_UNSHIFTED_BYTES: boolean = isDeno;

/**
 * On a socket that is handed to it, `node:http` applies no timeouts, and writes a reply's head without an encoding.
 * http/server.ts makes up for both. Present in Bun 1.4.5. Try tls/clients.test.ts.
 */
export const NEGLECTS_HANDED_SOCKETS: boolean = isBun;

/**
 * `node:http` ignores TCP keep-alive on the connections that it accepts itself, so peers/listener.ts lets `node:net`
 * own the port. Present in Bun 1.4.5. Try `ss -tno`, which shows a keep-alive timer for each connection that has one.
 */
export const HTTP_IGNORES_TCP_KEEP_ALIVE: boolean = isBun;

/**
 * A GOAWAY frame can crash `node:http2` (https://github.com/denoland/deno/issues/36788). grpc/deno-goaway.ts delays the
 * session's destruction. Present in Deno 2.9.6. Try grpc/deno-goaway.node.test.ts.
 */
export const CRASHES_ON_GOAWAY: boolean = isDeno;

/**
 * For a stack trace through TypeScript, Deno opens the compiled file, and panics if no descriptor is free.
 * sockets/connection.ts leaves the trace out. Present in Deno 2.9.6. Try descriptor-limit.node.test.ts on the sources.
 */
export const STACK_TRACES_NEED_DESCRIPTORS: boolean = isDeno;

/**
 * `fetch` does not use ALL_PROXY or a SOCKS proxy, so tls/outside-fetch.ts leaves such requests to `fetch` only on the
 * other runtimes. Present in Node 24.21. No test covers it: call `fetch` with such a proxy in the environment.
 */
export const FETCH_LACKS_SOCKS_AND_ALL_PROXY: boolean = !isBun && !isDeno;

/**
 * `WebSocket` takes its CAs and proxy as options of its own, not from an undici dispatcher. sockets/web-socket.ts
 * passes them so. This is Bun's design, and no version is expected to end it.
 */
export const WEB_SOCKET_HAS_OWN_TLS_OPTIONS: boolean = isBun;

/** The `User-Agent` of the runtime's `fetch`. backup/store-access.ts sends it with large uploads. */
export const FETCH_USER_AGENT: string = isBun || isDeno ? navigator.userAgent : "node";

// Sockets

/**
 * A port accepts only one connection in a turn of the event loop, so http/accept-first.ts keeps those turns short.
 * Present in Node 24. Try http/intake.node.test.ts.
 */
export const ACCEPTS_ONE_AT_A_TIME: boolean = !isBun && !isDeno;

/**
 * The `recvBufferSize` of `node:dgram` does not reach the kernel, and is allocated for each packet instead. dns.ts
 * keeps it small. Present in Deno 2.9.6. Try dns/udp-buffers.test.ts.
 */
export const ALLOCATES_RECEIVE_BUFFER_PER_PACKET: boolean = isDeno;

/**
 * While a UDP socket has 128 packets for each turn, no TCP socket is read at all. dns.ts therefore pauses it.
 * Present in Deno 2.9.6. Try dns/udp-buffers.test.ts.
 */
export const UDP_STARVES_TCP: boolean = isDeno;

/**
 * The interval between TCP keep-alive probes stays at the system's 75 s. On Linux, sockets/keep-alive.ts triggers the
 * probes itself. Present in Deno 2.9.6. Try test/system/network/lost-client.slow.ts.
 */
export const CANNOT_SET_KEEP_ALIVE_INTERVAL: boolean = isDeno;

/**
 * A UDP socket does not report a closed port, so checks/system-checks.ts refuses UDP checks.
 * Present in Deno 2.9.6. Try checks/system-checks.test.ts, with Node's expectations.
 */
export const HIDES_CLOSED_UDP_PORTS: boolean = isDeno;

/**
 * The zone of an IPv6 address must be a number, so checks/check-dial.ts translates an interface's name.
 * Present in Deno 2.9.6. Try checks/odd-servers.node.test.ts.
 */
export const NEEDS_NUMERIC_IPV6_ZONE: boolean = isDeno;

/**
 * Listening on an address that the machine lacks can fail with EINVAL. sockets/open-port.ts treats it as EADDRNOTAVAIL.
 * Present in Deno 2.9.6. Try starting an agent whose `bind_addr` is such an address.
 */
export const REPORTS_MISSING_ADDRESS_AS_EINVAL: boolean = isDeno;

/**
 * The pool of threads for files and `getaddrinfo`, which host/thread-pool.ts shares out. Node's is libuv's. Bun's
 * has a thread for each core except on Windows, and Deno's ignores UV_THREADPOOL_SIZE. This is each runtime's design.
 */
export const THREAD_POOL: "libuv" | "per-core" | "fixed" = isDeno ? "fixed" : isBun ? "per-core" : "libuv";

/**
 * `fs.write` blocks the event loop, so a stalled disk would stop the agent. storage/file-system.ts writes blobs with
 * `SANDBOX_API`. Present in Deno 2.9.6. Try storage/stalled-disk.node.test.ts.
 */
export const WRITES_FILES_ON_LOOP: boolean = isDeno;

// Speed

/**
 * Synchronous AES-GCM is a quarter as fast as Web Crypto, so cipher.ts uses it only for the smallest messages.
 * Present in Deno 2.9.6. Try bench/rpc/sealed-calls.ts.
 */
export const HAS_SLOW_SYNCHRONOUS_CIPHER: boolean = isDeno;

/**
 * An ASCII body is written as UTF-8, without the shortcut through Latin-1 that http/fast-reply.ts takes elsewhere.
 * Used on Bun up to 1.4.5. No test covers it: compare the speed of large replies.
 */
export const LACKS_LATIN1_SHORTCUT: boolean = isBun;

// The process

/**
 * SIGUSR1 opens the debugger even if the signal has a listener, and nothing turns that off. cli/debug-signal.ts closes
 * it again. Present in Deno 2.9.10. Try debug-signal.node.test.ts, with Node's expectations.
 */
export const OPENS_DEBUGGER_DESPITE_LISTENER: boolean = isDeno;

/**
 * `process.stdout` and `process.stderr` leave a pipe in blocking mode, so a full one stops the event loop.
 * telemetry/pipe-output.ts changes the mode through a `net.Socket`, and changes it back for other writers.
 * Present in Deno 2.9.6. Try unread-output.node.test.ts.
 */
export const STANDARD_STREAMS_BLOCK: boolean = isDeno;

/**
 * The engine is not V8. Its heap has no limit, so host/heap-watch.ts compares the process with the machine, and
 * run-agent.ts gives no warning of a full heap. It has no sampling heap profiler, so profiles/profiler.ts counts
 * objects. It keeps garbage for long, so host/collect-early.ts collects sooner.
 * This is Bun's design, and no version will end it.
 */
export const LACKS_V8_HEAP: boolean = isBun;

/**
 * The functions for garbage collections and the event loop's utilization report nothing, so host/usage.ts leaves those
 * metrics out. Present in Bun 1.4.5 and Deno 2.9.6. Try an agent's /v1/agent/metrics.
 */
export const LACKS_ENGINE_METRICS: boolean = isBun || isDeno;

/**
 * A CPU profile reports idle time as "(program)", which profiles/profiler.ts drops.
 * Present in Deno 2.9.6. Try /debug/pprof/profile on an idle agent.
 */
export const PROFILES_IDLE_TIME_AS_PROGRAM: boolean = isDeno;

/**
 * `v8.setFlagsFromString` does not reach a collector, so run-agent.ts does not tune it, and
 * host/collect-when-short.ts cannot ask for a young collection.
 * Present in Bun 1.4.5 and Deno 2.9.6. Try setting --trace-gc with it.
 */
export const IGNORES_LATE_V8_FLAGS: boolean = isBun || isDeno;

/**
 * Large values start too many collections. The flags against that, in host/collector-flags.ts, depend on this version.
 * Present in Node 26.15. Try host/tune-collector.node.test.ts.
 */
export const v8Version = (): string => process.versions.v8;

/**
 * V8's flags are ignored in NODE_OPTIONS, so the advice of host/heap-watch.ts names DENO_V8_FLAGS.
 * Present in Deno 2.9.6. Try --max-old-space-size in NODE_OPTIONS.
 */
export const IGNORES_V8_FLAGS_IN_NODE_OPTIONS: boolean = isDeno;

/**
 * `import` ignores the query of a file URL, so cli/import-module.ts reloads a changed file by its path.
 * Present in Bun 1.4.5. Try importing a file URL with two queries, and change the file in between.
 */
export const IGNORES_QUERY_OF_FILE_URL: boolean = isBun;

/**
 * On Windows, `open` ignores libuv's flag for exclusive access, so storage/kernel-lock.ts calls `CreateFileW` itself.
 * Present in Bun 1.4.5. Try storage/data-dir-lock.test.ts on Windows.
 */
export const LACKS_EXCLUSIVE_OPEN_ON_WINDOWS: boolean = isBun && process.platform === "win32";

/**
 * A program has only the permissions that it was started with. cli/self-command.ts grants them to a child, and
 * host/launch.ts expects that it may not look at a file. This is Deno's design, and no version will end it.
 */
export const HAS_PERMISSION_SANDBOX: boolean = isDeno;

/** The calls that a sandboxed program uses in place of Node's. */
export interface SandboxApi {
  permissions: { querySync(what: object): { state: string } };
  openSync(path: string): { tryLockSync(isExclusive: boolean): boolean; close(): void };
  open(path: string, options: { write: true }): Promise<SandboxFile>;
}

/** A file that `SandboxApi` has opened for writing. */
export interface SandboxFile {
  seekSync(position: number, fromStart: 0): number;
  write(bytes: Uint8Array): Promise<number>;
  close(): void;
}

/**
 * Undefined without `HAS_PERMISSION_SANDBOX`. lookup/resolver-files.ts asks it for permissions. storage/kernel-lock.ts
 * locks files with it, because the sandbox may forbid running `flock`.
 */
export const SANDBOX_API: SandboxApi | undefined = (globalThis as { Deno?: SandboxApi }).Deno;
