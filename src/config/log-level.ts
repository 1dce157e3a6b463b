// Log level names. As in Consul, case is ignored and `err` means `error`.

export type ConfiguredLogLevel = "trace" | "debug" | "info" | "warn" | "error";

/** Returns the named level, or null if it is unknown. */
export function parseLogLevel(name: string): ConfiguredLogLevel | null {
  switch (name.toLowerCase()) {
    case "trace":
      return "trace";
    case "debug":
      return "debug";
    case "info":
      return "info";
    case "warn":
      return "warn";
    case "err":
    case "error":
      return "error";
    default:
      return null;
  }
}
