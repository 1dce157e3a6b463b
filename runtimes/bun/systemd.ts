// Tells systemd that the agent has started, on Bun.
export { sendReady as tellReady } from "../systemd-message.ts";
