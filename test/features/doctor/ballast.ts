// Preloaded into a process, this holds 256 MiB on the heap, as a large store would.
Object.assign(globalThis, { ballast: Array.from({ length: 32 }, () => Array(2 ** 20).fill(0.5)) });
