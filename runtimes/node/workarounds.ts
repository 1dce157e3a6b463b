// The defects and gaps of Node, Bun and Deno that this folder works around. Other files ask for one of these facts, and
// never for the runtime's name (test/tidy.test.ts checks that).
//
// Each fact says where it is worked around. "Present in" names the newest version that was tried, and "Test" the test
// that fails there if the fact is set to false. Run it so on a later version. If it passes, confirm with a few lines
// that show the defect on the older version, because a test can also go blind. Paths are relative to this folder, and
// those of tests to test/runtimes/node, unless they start with a top folder.
//
// This file imports no agent code and no `node:` module, so that any command can load it cheaply. It must also
// load without `process`, because `proconsul/testing` reaches it in workerd.

const isBun = "Bun" in globalThis;
const isDeno = "Deno" in globalThis;

/** For messages, and for nothing else. */
export const RUNTIME_NAME: "Node" | "Bun" | "Deno" = isDeno ? "Deno" : isBun ? "Bun" : "Node";

// Certificates

/**
 * `X509Certificate` keeps an encoding that is not strict DER, in which tls/chain-rules.ts would find no constraints.
 * tls/deno-chain.ts accepts only plain certificates of version 3. Present in Deno 2.9.10. Test:
 * tls/company-chains.test.ts.
 */
export const KEEPS_ODD_ENCODINGS: boolean = isDeno;

/**
 * The TLS library accepts chains that OpenSSL refuses, such as one with a weak signature. tls/trust.ts and
 * tls/peer-identity.ts check each chain again. Present in Bun 1.5.0 and Deno 2.9.10. Test: tls/chain-verdicts.test.ts.
 */
export const ACCEPTS_WEAK_CHAINS: boolean = isBun || isDeno;

/**
 * The TLS library does not enforce all rules of tls/chain-rules.ts, and does not say which path it has checked. The
 * second check in tls/deno-chain.ts applies all of them. Present in Deno 2.9.10. Test: tls/chain-verdicts.test.ts.
 */
export const SKIPS_CHAIN_RULES: boolean = isDeno;

/**
 * The TLS library refuses a leaf that is a CA or is itself trusted, and has other error codes than OpenSSL.
 * tls/unusual-chain.ts verifies such a chain itself. Present in Deno 2.9.10. Test: tls/chain-verdicts.test.ts.
 */
export const REFUSES_CA_AS_LEAF: boolean = isDeno;

/**
 * A server that requires a certificate in the handshake also gives the verdict on it, and refuses the valid chains of
 * tls/unusual-chain.ts. So tls/agent-tls.ts refuses a caller without one only after the handshake. Present in Bun 1.5.0
 * and Deno 2.9.10. Test: tls/chain-verdicts.test.ts.
 */
export const CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE: boolean = isBun || isDeno;

/**
 * Extra CAs may be named by DENO_CERT, so tls/machine-authorities.ts reads that too. This is Deno's design, and no
 * version is expected to end it. Test: workarounds.test.ts.
 */
export const HAS_OWN_CA_VARIABLE: boolean = isDeno;

// TLS settings

/**
 * A listener ignores `ecdhCurve`, so tls/versions-and-ciphers.ts refuses `tls_ecdh_curves`. Present in Deno 2.9.10.
 * Test: tls/clients.test.ts.
 */
export const CANNOT_RESTRICT_CURVES: boolean = isDeno;

/**
 * There are only TLS 1.2 and 1.3, with a fixed list of cipher suites. tls/versions-and-ciphers.ts refuses other
 * settings. Present in Deno 2.9.10. Test: tls/clients.test.ts.
 */
export const HAS_FIXED_TLS_PROTOCOLS: boolean = isDeno;

/**
 * BoringSSL has no security levels, so tls/versions-and-ciphers.ts leaves `@SECLEVEL` out. Present in Bun 1.5.0. Test:
 * tls/clients.test.ts.
 */
export const LACKS_TLS_SECURITY_LEVELS: boolean = isBun;

/**
 * A TLS client does not offer the curve P-521 by default, as Go's does. checks/check-tls.ts lists the curves. Present
 * in Bun 1.5.0. Test: checks/odd-servers.node.test.ts.
 */
export const OMITS_CURVE_P521: boolean = isBun;

/**
 * There is no `exportKeyingMaterial`, but `getFinished` returns keying material that is exported under a fixed label.
 * tls/channel-binding.ts uses that. Present in Deno 2.9.10. Test: tls/channel-binding.node.test.ts.
 */
export const EXPORTS_KEYS_ONLY_AS_FINISHED: boolean = isDeno;

// HTTP

/**
 * `node:http` sends a request again if a reused connection breaks, so a write could be applied twice.
 * consul-transport.ts does not reuse connections for writes, and cli/fetch.ts hides that it does. Present in Deno
 * 2.9.10. Test: workarounds.test.ts.
 */
export const RESENDS_ON_BROKEN_CONNECTION: boolean = isDeno;

/**
 * `node:http` does not notice that a request has ended in the middle of its body. http/node-connection.ts closes the
 * connection. Present in Deno 2.9.10. Test: odd-clients.test.ts.
 */
export const MISSES_TRUNCATED_BODIES: boolean = isDeno;

/**
 * A server that is not listening itself closes each connection after one reply. http/server.ts marks it as listening.
 * Present in Deno 2.9.10. Test: tls/clients.test.ts.
 */
export const CLOSES_UNLESS_LISTENING: boolean = isDeno;

/**
 * The parser of `node:http` bypasses a socket's stream, so new bytes may overtake those that were put back with
 * `unshift`. http/server.ts ends the bypass. Present in Deno 2.9.10. Test: peers/first-bytes.test.ts.
 */
export const OVERTAKES_UNSHIFTED_BYTES: boolean = isDeno;

/**
 * A GOAWAY frame can crash `node:http2` (https://github.com/denoland/deno/issues/36788). grpc/deno-goaway.ts delays the
 * session's destruction. Present in Deno 2.9.10. Test: grpc/deno-goaway.node.test.ts.
 */
export const CRASHES_ON_GOAWAY: boolean = isDeno;

/**
 * `fetch` ignores ALL_PROXY, and without --use-env-proxy a SOCKS proxy too. So tls/outside-fetch.ts leaves such
 * requests to `fetch` only on the other runtimes. Present in Node 26.15.1. Test: workarounds.test.ts.
 */
export const FETCH_LACKS_SOCKS_AND_ALL_PROXY: boolean = !isBun && !isDeno;

/**
 * `WebSocket` takes its CAs and proxy as options of its own, not from an undici dispatcher. sockets/web-socket.ts
 * passes them so. This is Bun's design, and no version is expected to end it. Test: tls/machine-store.slow.ts.
 */
export const WEB_SOCKET_HAS_OWN_TLS_OPTIONS: boolean = isBun;

/**
 * `WebSocket` cannot use a connection that we have verified, so sockets/web-socket.ts relays it through one. Present in
 * Deno 2.9.10. Test: tls/machine-store.slow.ts.
 */
export const WEB_SOCKET_TAKES_NO_CONNECTION: boolean = isDeno;

/**
 * The `User-Agent` of the runtime's `fetch`. backup/store-access.ts sends it with large uploads. Test:
 * backup/store-access.test.ts.
 */
export const FETCH_USER_AGENT: string = isBun || isDeno ? navigator.userAgent : "node";

// Sockets

/**
 * A port accepts only one connection in a turn of the event loop, so http/accept-first.ts keeps those turns short.
 * Present in Node 26.15.1. Test: http/intake.node.test.ts.
 */
export const ACCEPTS_ONE_AT_A_TIME: boolean = !isBun && !isDeno;

/**
 * The `recvBufferSize` of `node:dgram` does not reach the kernel, and is allocated for each packet instead. dns.ts
 * keeps it small. Present in Deno 2.9.10. Test: dns/udp-buffers.test.ts.
 */
export const ALLOCATES_RECEIVE_BUFFER_PER_PACKET: boolean = isDeno;

/**
 * While a UDP socket has 128 packets for each turn, no TCP socket is read at all. dns.ts therefore pauses it. Present
 * in Deno 2.9.10. Test: dns/udp-buffers.test.ts.
 */
export const UDP_STARVES_TCP: boolean = isDeno;

/**
 * The interval between TCP keep-alive probes stays at the system's 75 s. On Linux, sockets/keep-alive.ts triggers the
 * probes itself. Present in Deno 2.9.10. Test: test/system/network/lost-client.slow.ts.
 */
export const CANNOT_SET_KEEP_ALIVE_INTERVAL: boolean = isDeno;

/**
 * A UDP socket does not report a closed port, so checks/system-checks.ts refuses UDP checks. Present in Deno 2.9.10.
 * Test: workarounds.test.ts.
 */
export const HIDES_CLOSED_UDP_PORTS: boolean = isDeno;

/**
 * The zone of an IPv6 address must be a number, so checks/check-dial.ts translates an interface's name. Present in Deno
 * 2.9.10. Test: checks/odd-servers.node.test.ts.
 */
export const NEEDS_NUMERIC_IPV6_ZONE: boolean = isDeno;

/**
 * Listening on an address that the machine lacks can fail with EINVAL. sockets/open-port.ts treats it as EADDRNOTAVAIL.
 * Present in Deno 2.9.10. Test: sockets/open-port.test.ts.
 */
export const REPORTS_MISSING_ADDRESS_AS_EINVAL: boolean = isDeno;

/**
 * The pool of threads for files and `getaddrinfo`, which host/thread-pool.ts shares out. Node's is libuv's. Bun's has a
 * thread for each core except on Windows, and Deno's ignores UV_THREADPOOL_SIZE. This is each runtime's design. The
 * sizes were measured on Node 26.15.1, Bun 1.5.0 and Deno 2.9.10. Test: workarounds.test.ts.
 */
export const THREAD_POOL: "libuv" | "per-core" | "fixed" = isDeno ? "fixed" : isBun ? "per-core" : "libuv";

/**
 * `fs.write` blocks the event loop, so a stalled disk would stop the agent. storage/file-system.ts writes blobs with
 * `SANDBOX_API`. Present in Deno 2.9.10. Test: storage/stalled-disk.node.test.ts.
 */
export const WRITES_FILES_ON_LOOP: boolean = isDeno;

// Speed

/**
 * Synchronous AES-GCM is slower than Web Crypto, so cipher.ts uses it only for the smallest messages. Present in Deno
 * 2.9.10. Benchmark: bench/rpc/sealed-calls.ts, in which a call of 64 KiB takes 2.5 times the CPU time without this.
 */
export const HAS_SLOW_SYNCHRONOUS_CIPHER: boolean = isDeno;

/**
 * A large ASCII text is written more slowly as Latin-1 than as UTF-8, so http/fast-reply.ts does not take that
 * shortcut. Present in Bun 1.5.0. Benchmark: bench/cluster/reply-encoding.ts.
 */
export const LACKS_LATIN1_SHORTCUT: boolean = isBun;

// The process

/**
 * SIGUSR1 opens the debugger even if the signal has a listener, and nothing turns that off. cli/debug-signal.ts closes
 * it again. Present in Deno 2.9.10. Test: debug-signal.node.test.ts.
 */
export const OPENS_DEBUGGER_DESPITE_LISTENER: boolean = isDeno;

/**
 * `process.stdout` and `process.stderr` leave a pipe in blocking mode, so a full one stops the event loop.
 * telemetry/pipe-output.ts changes the mode through a `net.Socket`, and changes it back for other writers. Present in
 * Deno 2.9.10. Test: unread-output.node.test.ts.
 */
export const STANDARD_STREAMS_BLOCK: boolean = isDeno;

/**
 * The engine is not V8. Its heap has no limit, so host/heap-watch.ts compares the process with the machine, and
 * run-agent.ts gives no warning of a full heap. It has no sampling heap profiler, so profiles/profiler.ts counts
 * objects. It keeps garbage for long, so host/collect-early.ts collects sooner. This is Bun's design, and no version
 * will end it. Test: workarounds.test.ts.
 */
export const LACKS_V8_HEAP: boolean = isBun;

/**
 * The functions for garbage collections and the event loop's utilization report nothing, so host/usage.ts leaves those
 * metrics out. Present in Bun 1.5.0 and Deno 2.9.10. Test: workarounds.test.ts.
 */
export const LACKS_ENGINE_METRICS: boolean = isBun || isDeno;

/**
 * `v8.setFlagsFromString` does not reach a collector, so run-agent.ts does not tune it, and host/collect-when-short.ts
 * cannot ask for a young collection. Present in Bun 1.5.0 and Deno 2.9.10. Test: workarounds.test.ts.
 */
export const IGNORES_LATE_V8_FLAGS: boolean = isBun || isDeno;

/**
 * Large values start too many collections. The flags against that, in host/collector-flags.ts, depend on this version.
 * Present in Node 26.15.1. Test: host/tune-collector.node.test.ts.
 */
export const v8Version = (): string => process.versions.v8;

/**
 * V8's flags are ignored in NODE_OPTIONS, so the advice of host/heap-watch.ts names DENO_V8_FLAGS. Present in Deno
 * 2.9.10. Test: workarounds.test.ts.
 */
export const IGNORES_V8_FLAGS_IN_NODE_OPTIONS: boolean = isDeno;

/**
 * On Windows, `open` ignores libuv's flag for exclusive access, so storage/kernel-lock.ts calls `CreateFileW` itself.
 * Present in Bun 1.4.5; 1.5.0 was not tried. Test: storage/data-dir-lock.test.ts, on Windows.
 */
export const LACKS_EXCLUSIVE_OPEN_ON_WINDOWS: boolean = isBun && process.platform === "win32";

/**
 * A program has only the permissions that it was started with. cli/self-command.ts grants them to a child, and
 * host/launch.ts expects that it may not look at a file. This is Deno's design, and no version will end it. Test:
 * workarounds.test.ts.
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
