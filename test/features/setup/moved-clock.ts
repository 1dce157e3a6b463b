// Preloaded into a process, this moves its wall clock by AHEAD_MS. TLS handshakes still use the real one.
const now = Date.now;
Date.now = () => now() + Number(process.env.AHEAD_MS);
