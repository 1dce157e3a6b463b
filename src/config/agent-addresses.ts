// Derives an agent's listen and advertise addresses from its settings, templates and network interfaces.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/address
import type { UserMap } from "../types/records.ts";
import { formatIp, type IpAddress, isUnspecified, joinHostPort, parseIp } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import { AddressTemplateError, expandTemplate } from "./address-template/address-template.ts";
import { type InterfaceAddress, privateIpv4, publicIpv6 } from "./address-template/network-interface.ts";
import type { ConfigErrorCode, SettingReader } from "./setting-reader.ts";

/** Where to listen: a TCP (and for DNS also UDP) address, or a Unix socket. */
export type ListenAddress = { type: "tcp"; host: string; port: number } | { type: "unix"; path: string };

type Listener = "dns" | "http" | "https" | "grpc" | "grpcTls" | "dnsTls";
/** The ports that addresses depend on. -1 disables one. */
export type Ports = Record<Listener | "server" | "serfLan" | "serfWan", number>;

/** All addresses of an agent, with templates expanded. */
export interface AgentAddresses {
  ports: Ports;
  bindAddress: string;
  advertiseAddress: string;
  advertiseAddressWan: string;
  taggedAddresses: UserMap;
  clientAddresses: string[];
  addresses: Record<Listener, ListenAddress[]>;
  recursors: string[];
  serfLanBind: string;
  serfWanBind: string;
  retryJoin: string[];
}

/** An expanded address: an IP, or the path of a Unix socket. */
type Expanded = { ip: IpAddress } | { unix: string };

const unixPrefix = "unix://";
const anyAddress = "0.0.0.0, :: or [::]";

/** Resolves all addresses. Adds errors to the reader, in Consul's wording. */
export class AddressResolver {
  readonly #reader: SettingReader;
  readonly #interfaces: readonly InterfaceAddress[] | null;

  constructor(reader: SettingReader, interfaces: readonly InterfaceAddress[] | null) {
    this.#reader = reader;
    this.#interfaces = interfaces;
  }

  resolve(ports: Ports, warnings: string[]): AgentAddresses {
    for (const path of ["advertise_addr", "serf_lan", "serf_wan"]) {
      const text = this.#reader.string(path);
      if (text.includes("{{") && this.#isEmpty(text))
        warnings.push(`${path}: ${quote(text)} finds no address on this machine, so it counts as not set`);
    }
    const bind = this.#bindAddress();
    const lan = this.#advertised(bind);
    const ownWan = this.#firstIp("advertise_addr_wan");
    const wan = ownWan ?? lan;
    if (ownWan !== null && isUnspecified(ownWan)) this.#fault(`Advertise WAN address cannot be ${anyAddress}`);
    const clients = this.#clients();
    if (clients.length === 0) {
      warnings.push(
        "client_addr is empty, client services (DNS, HTTP, HTTPS, GRPC) will not be listening for connections",
      );
    }
    const addresses = {
      dns: this.#listen("dns", clients, ports.dns),
      http: this.#listen("http", clients, ports.http),
      https: this.#listen("https", clients, ports.https),
      grpc: this.#listen("grpc", clients, ports.grpc),
      grpcTls: this.#listen("grpc_tls", clients, ports.grpcTls),
      dnsTls: this.#listen("dns_tls", clients, ports.dnsTls),
    };
    if ([...addresses.dns, ...addresses.dnsTls].some(({ type }) => type === "unix"))
      this.#fault("DNS address cannot be a unix socket");
    this.#checkUnixSockets([...addresses.http, ...addresses.https]);
    this.#refuseDuplicates(addresses, formatIp(lan), formatIp(wan), ports);
    return {
      ports,
      bindAddress: formatIp(bind),
      advertiseAddress: formatIp(lan),
      advertiseAddressWan: formatIp(wan),
      taggedAddresses: this.#taggedAddresses(lan, wan),
      clientAddresses: clients.map(formatIp),
      addresses,
      recursors: this.#recursors(),
      serfLanBind: formatIp(this.#firstIp("serf_lan") ?? bind),
      serfWanBind: formatIp(this.#firstIp("serf_wan") ?? bind),
      retryJoin: this.expandList("retry_join"),
    };
  }

  /** Returns the addresses of a join list, with templates expanded. */
  expandList(path: string): string[] {
    return this.#reader.strings(path).flatMap((text) => {
      // An auto-join entry is never a template, even if one of its secrets contains braces.
      if (!text.includes("{{") || /\bprovider\s*=/.test(text)) return text === "" ? [] : [text];
      return words(this.#template(path, text));
    });
  }

  #fault(message: string): void {
    this.#reader.errors.push(message);
  }

  #template(path: string, text: string): string {
    if (!text.includes("{{")) return text;
    try {
      return expandTemplate(text, this.#interfaces);
    } catch (error) {
      if (!(error instanceof AddressTemplateError)) throw error;
      this.#fault(`${path}: error parsing ${quote(text)}: ${error.message}`);
      return "";
    }
  }

  /** Returns a hint if `text` is an interface name, otherwise "". */
  #asInterface(text: string): string {
    const isName = this.#interfaces?.some(({ name }) => name === text) === true;
    return isName ? `, which is an interface: write {{ GetInterfaceIP ${quote(text)} }}` : "";
  }

  #isEmpty(text: string): boolean {
    try {
      return expandTemplate(text, this.#interfaces).trim() === "";
    } catch {
      // The error is reported when the address is resolved.
      return false;
    }
  }

  #expand(path: string): Expanded[] {
    const found: Expanded[] = [];
    for (const text of words(this.#template(path, this.#reader.string(path)))) {
      const ip = parseIp(text === "[::]" ? "::" : text);
      if (text.startsWith(unixPrefix)) found.push({ unix: text.slice(unixPrefix.length) });
      else if (ip !== null) found.push({ ip });
      else this.#fault(`${path}: invalid ip address: ${text}${this.#asInterface(text)}`);
    }
    return found;
  }

  /** Returns a key's single IP address, or null if it is unset or invalid. */
  #firstIp(path: string): IpAddress | null {
    const found = this.#expand(path);
    const [first] = found;
    if (first === undefined) return null;
    if (found.length > 1) {
      const shown = found.map((each) => ("ip" in each ? formatIp(each.ip) : each.unix));
      this.#fault(`${path}: multiple addresses found: ${shown.join(" ")}`);
      return null;
    }
    if ("ip" in first) return first.ip;
    this.#fault(`${path} cannot be a unix socket`);
    return null;
  }

  #bindAddress(): IpAddress {
    const faults = this.#reader.errors.length;
    const found = this.#expand("bind_addr");
    const [first] = found;
    if (found.length > 1) {
      this.#fault("bind_addr cannot contain multiple addresses. Use 'addresses.{dns,http,https}' instead.");
    } else if (first !== undefined && "ip" in first) {
      return first.ip;
    } else if (first !== undefined) {
      this.#fault("bind_addr cannot be a unix socket");
    } else if (this.#reader.errors.length === faults) {
      this.#fault("bind_addr cannot be empty");
    }
    // A placeholder: the configuration is already invalid.
    return { family: 4, bytes: new Uint8Array([127, 0, 0, 1]) };
  }

  /** Picks `advertise_addr`, else the bind address, else the machine's only private address. */
  #advertised(bind: IpAddress): IpAddress {
    const faults = this.#reader.errors.length;
    const given = this.#firstIp("advertise_addr");
    // Avoid follow-on errors from the fallbacks.
    if (this.#reader.errors.length > faults) return bind;
    if (given !== null && isUnspecified(given)) {
      this.#fault(`Advertise address cannot be ${anyAddress}`);
      return given;
    }
    const wanted = given ?? bind;
    if (!isUnspecified(wanted)) return wanted;
    const kind = wanted.family === 4 ? "private IPv4" : "public IPv6";
    const refuse = (message: string, code: ConfigErrorCode): void =>
      this.#reader.refuse(message, wanted.family === 4 ? code : undefined);
    if (this.#interfaces === null) {
      refuse(
        `Error detecting ${kind} address: this runtime does not expose the machine's network interfaces. ` +
          "Please configure one with 'bind' and/or 'advertise'.",
        "no-private-ipv4",
      );
      return wanted;
    }
    const candidates = wanted.family === 4 ? privateIpv4(this.#interfaces) : publicIpv6(this.#interfaces);
    if (candidates.length > 1) {
      refuse(
        `Multiple ${kind} addresses found. Please configure one with 'bind' and/or 'advertise'.`,
        "several-private-ipv4",
      );
    }
    if (candidates.length === 0) refuse(`No ${kind} address found`, "no-private-ipv4");
    return parseIp(candidates[0] ?? "") ?? wanted;
  }

  #clients(): IpAddress[] {
    const found: IpAddress[] = [];
    for (const each of this.#expand("client_addr")) {
      if ("ip" in each) found.push(each.ip);
      else this.#fault("client_addr cannot be a unix socket");
    }
    return found;
  }

  #listen(name: string, clients: readonly IpAddress[], port: number): ListenAddress[] {
    const own = this.#expand(`addresses.${name}`);
    if (port <= 0) return [];
    const all: readonly Expanded[] = own.length > 0 ? own : clients.map((ip) => ({ ip }));
    return all.map((each) =>
      "ip" in each ? { type: "tcp", host: formatIp(each.ip), port } : { type: "unix", path: each.unix },
    );
  }

  #taggedAddresses(lan: IpAddress, wan: IpAddress): UserMap {
    const tagged = this.#reader.stringMap("tagged_addresses");
    for (const [name, main, key] of [
      ["lan", lan, "advertise_addr"],
      ["wan", wan, "advertise_addr_wan"],
    ] as const) {
      tagged[name] = formatIp(main);
      for (const family of [4, 6] as const) {
        const path = `${key}_ipv${family}`;
        const address = this.#firstIp(path) ?? (main.family === family ? main : null);
        if (address === null) continue;
        if (address.family !== family) this.#fault(`${path} must be an ipv${family} address`);
        tagged[`${name}_ipv${family}`] = formatIp(address);
      }
    }
    return tagged;
  }

  #recursors(): string[] {
    const found = new Set<string>();
    for (const text of this.#reader.strings("recursors")) {
      for (const address of words(this.#template("recursors", text))) {
        if (address.startsWith(unixPrefix)) this.#fault(`DNS Recursors cannot be unix sockets: ${address}`);
        if (["0.0.0.0", "::", "[::]"].includes(address)) this.#fault(`DNS recursor address cannot be ${anyAddress}`);
        found.add(address);
      }
    }
    return [...found];
  }

  #checkUnixSockets(addresses: readonly ListenAddress[]): void {
    const paths = addresses.flatMap((each) => (each.type === "unix" ? [each.path] : []));
    const mode = this.#reader.string("unix_sockets.mode");
    if (paths.includes("")) this.#fault("addresses: unix:// needs a path, as in unix:///run/consul/http.sock");
    if (paths.length > 0 && !/^0*[0-7]{0,3}$/.test(mode))
      this.#fault(`unix_sockets.mode must be octal permission bits such as "0660", not ${quote(mode)}`);
  }

  /** Two listeners must not share an address. */
  #refuseDuplicates(addresses: AgentAddresses["addresses"], lan: string, wan: string, ports: Ports): void {
    const used = new Map<string, string>();
    const claim = (name: string, address: ListenAddress): void => {
      const shown = address.type === "unix" ? address.path : joinHostPort(address.host, address.port);
      const holder = used.get(`${address.type}:${shown}`);
      if (holder !== undefined) this.#fault(`${name} address ${shown} already configured for ${holder}`);
      else used.set(`${address.type}:${shown}`, name);
    };
    for (const address of addresses.dns) claim("DNS", address);
    for (const address of addresses.dnsTls) claim("DNS over TLS", address);
    for (const address of addresses.http) claim("HTTP", address);
    for (const address of addresses.https) claim("HTTPS", address);
    if (ports.server > 0) claim("RPC Advertise", { type: "tcp", host: lan, port: ports.server });
    if (ports.serfLan > 0) claim("Serf Advertise LAN", { type: "tcp", host: lan, port: ports.serfLan });
    if (ports.serfWan > 0) claim("Serf Advertise WAN", { type: "tcp", host: wan, port: ports.serfWan });
  }
}

function words(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== "");
}
