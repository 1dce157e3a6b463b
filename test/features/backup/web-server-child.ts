// The tests' web server in a process of its own, for a network namespace. Its arguments are an address and a port.
import { webServer } from "./storages.ts";

const [address, port] = process.argv.slice(2);
webServer().listen(Number(port), address);
