// The `proconsul` command, with a bug that SIGUSR2 sets off. unread-output.node.test.ts runs it.
import { main } from "../../../runtimes/main.ts";

process.on("SIGUSR2", () => void Promise.reject(new Error("a planted bug")));
await main(process.argv.slice(2));
