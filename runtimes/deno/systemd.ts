// Tells systemd that the agent has started, on Deno.
export { sendReady as tellReady } from "../systemd-message.ts";
