// What a platform can tell of its machine, process and JavaScript engine.

/** Host information. Each call reads the current values. */
export interface HostFacts {
  readonly hostname: string;
  facts(): Record<string, unknown>;
  /** The architecture, CPU count, operating system and runtime version. */
  runtime?(): Record<string, string | number>;
  /** Resident memory and heap, in bytes. */
  memory(): { rss: number; heapUsed: number; heapTotal: number };
  /** How many files the process may open, or null if that is not known. */
  openFilesMax?(): number | null;
  heap?(): HeapUse;
  /** The memory that the kernel cannot reclaim, and that of the machine or container, or Infinity if unknown. */
  resident?(): HeapUse;
  /** Estimates `resident` without garbage and without freed memory that can be used again. It may pause the agent. */
  liveBytes?(): number;
  /** Absent if the runtime does not measure these things. */
  readonly engine?: EngineFacts | undefined;
  /** Reads the machine's resource usage. The disk is the one that holds `directory`. */
  usage?(directory: string): Promise<HostUsage>;
  /** The IP addresses of the machine's interfaces, or null if they cannot be read. */
  addresses?(): readonly string[] | null;
  /** Where connections seem to come from if a host publishes a port of this container or virtual machine. */
  forwardingAddresses?(): readonly string[];
}

/** The heap's use, and the size at which the process runs out of memory, in bytes. */
export interface HeapUse {
  readonly used: number;
  readonly limit: number;
}

/** Measurements of the JavaScript engine. */
export interface EngineFacts {
  /** Calls `paused` after each garbage collection. Returns a function that cancels this. */
  onCollection(paused: (ms: number) => void): () => void;
  /** The event loop's total milliseconds in each state. */
  eventLoop(): { active: number; idle: number };
}

/** A machine's resource usage. Sizes are in bytes. */
export interface HostUsage {
  readonly uptimeSeconds: number;
  readonly memory: { total: number; available: number; free: number };
  /** Each core's time since boot, in any one unit. Only Linux has `iowait`. */
  readonly cores: readonly { user: number; system: number; idle: number; iowait?: number; all: number }[];
  /** Null if it cannot be read. */
  readonly disk: { size: number; used: number; available: number; inodes: number; inodesUsed: number } | null;
}
