// The rows of the HTTP interface and the web UI.
import type { UserMap } from "../../types/records.ts";
import type { IpNetwork } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import {
  atLeast,
  block,
  bool,
  cidrs,
  duration,
  int,
  objects,
  protects,
  reload,
  shown,
  string,
  stringMap,
  strings,
} from "./row.ts";

const support = "accepted";

/** HTTP and the web UI. */
export class HttpRows {
  // ---- HTTP and limits
  /** Accepts invalid key names with a warning. */
  disableKvKeyValidation: SettingRow<boolean> = bool("disable_kv_key_validation", {
    protects,
    default: false,
    shown: "DisableKVKeyValidation",
  });
  /** Allows unprintable characters in paths, except control characters. */
  disableHttpUnprintableCharFilter: SettingRow<boolean> = bool("disable_http_unprintable_char_filter", {
    protects,
    default: false,
    shown: "DisableHTTPUnprintableCharFilter",
  });
  httpConfig: RowGroup<HttpConfigRows> = block(new HttpConfigRows(), "HTTP");
  uiConfig: RowGroup<UiRows> = block(new UiRows(), "UIConfig.");
}

class HttpConfigRows {
  /** Path prefixes that are refused with 403. */
  blockEndpoints: SettingRow<string[]> = strings("http_config.block_endpoints", { protects, shown });
  /** The networks that may write. Default: all. */
  allowWriteHttpFrom: SettingRow<IpNetwork[]> = cidrs("http_config.allow_write_http_from", {
    protects,
    shown: "AllowWriteHTTPFrom",
  });
  /**
   * More names under which a browser may open the agent, such as `consul.example.com` or `*.example.com`. Once set,
   * [other names are refused](../../SECURITY.md#dns-rebinding-and-browsers) from every address. `["*"]` allows all.
   * Not in Consul.
   */
  allowedHosts: SettingRow<string[]> = strings("http_config.allowed_hosts", { protects, map: hostNames });
  /** Headers added to every reply, for example for [CORS](../client.md#use-it-in-a-browser-cors). */
  responseHeaders: SettingRow<UserMap> = stringMap("http_config.response_headers", { protects, shown });
  /** Honours `?cached`. */
  useCache: SettingRow<boolean> = bool("http_config.use_cache", { default: true, shown });
  /** The largest request header. 0 means the built-in limit. */
  headerBytesMax: SettingRow<number> = int("http_config.max_header_bytes", {
    protects,
    default: 0,
    shown: "HTTPMaxHeaderBytes",
  });
  /** How long the body of a request may stall, or lag behind 16 kbit/s. */
  readTimeoutMs: SettingRow<number> = duration("http_config.read_timeout", {
    default: "15m",
    shown,
    map: atLeast(1000),
  });
  /** The time allowed to send a request's header. */
  readHeaderTimeoutMs: SettingRow<number> = duration("http_config.read_header_timeout", {
    default: "10s",
    shown,
    map: atLeast(1000),
  });
  /** The time allowed to read a reply once it is ready. Default: 15 minutes, only for a stalled snapshot or list. */
  writeTimeoutMs: SettingRow<number> = duration("http_config.write_timeout", { shown, map: atLeast(1000) });
  /** How long an idle connection stays open. */
  idleTimeoutMs: SettingRow<number> = duration("http_config.idle_timeout", {
    default: "120s",
    shown,
    map: atLeast(10_000),
  });
}

/** `ui_config` */
class UiRows {
  // ---- Web UI
  /** Serves the web UI. */
  enabled: SettingRow<boolean> = bool("ui_config.enabled", { protects, default: false, dev: true, shown });
  /** Hides the web UI's controls that write. It does not restrict the API. */
  readOnly: SettingRow<boolean> = bool("ui_config.read_only", { protects });
  /** The path of the web UI. Default: `/ui/`. */
  contentPath: SettingRow<string> = string("ui_config.content_path", { shown, map: betweenSlashes });
  /** The entry `service` links each service in the web UI to a dashboard. */
  dashboardUrlTemplates: SettingRow<UserMap> = stringMap("ui_config.dashboard_url_templates", {
    reload,
    shown: "UIConfig.DashboardURLTemplates",
  });
  /** A directory to serve in place of the built-in web UI. */
  dir: SettingRow<string> = string("ui_config.dir", { shown });
  metricsProxy: RowGroup<MetricsProxyRows> = block(new MetricsProxyRows(), "UIConfig.MetricsProxy.");
  /** With `prometheus`, that list defaults to Prometheus's two query paths. It adds no graphs to the web UI. */
  metricsProvider: SettingRow<string> = string("ui_config.metrics_provider", { reload, shown });
  metricsProviderFiles: SettingRow<string[]> = strings("ui_config.metrics_provider_files", { support, reload, shown });
  /** A JSON object as text, or "". */
  metricsProviderOptionsJson: SettingRow<string> = string("ui_config.metrics_provider_options_json", {
    support,
    reload,
    shown: "UIConfig.MetricsProviderOptionsJSON",
  });
}

class MetricsProxyRows {
  /** The server behind `/v1/internal/ui/metrics-proxy/`. The built-in web UI does not use it. */
  baseUrl: SettingRow<string> = string("ui_config.metrics_proxy.base_url", {
    reload,
    shown: "UIConfig.MetricsProxy.BaseURL",
    form: "masked",
  });
  /** Headers for that server, each with a `name` and a `value`. */
  addHeaders: SettingRow<{ name: string; value: string }[]> = objects("ui_config.metrics_proxy.add_headers", {
    reload,
    map: (headers) => headers.map(({ name, value }) => ({ name: String(name ?? ""), value: String(value ?? "") })),
  });
  /** The paths that the proxy allows. Default: all. */
  pathAllowlist: SettingRow<string[]> = strings("ui_config.metrics_proxy.path_allowlist", {
    reload,
    shown,
    map: allowed,
  });
}

const betweenSlashes = (path: string): string => (path === "" ? "/ui/" : `/${path.replace(/^\/+|\/+$/g, "")}/`);

function allowed(paths: string[], { reader }: RowContext): string[] {
  const isPrometheus = reader.string("ui_config.metrics_provider") === "prometheus";
  return isPrometheus && paths.length === 0 ? ["/api/v1/query", "/api/v1/query_range"] : paths;
}

function hostNames(names: string[], { reader }: RowContext, path: string): string[] {
  for (const name of names.filter((each) => !/^(?:\*|(?:\*\.)?[\w.-]+)$/.test(each)))
    reader.errors.push(`${path}: ${quote(name)} must be a name such as consul.example.com, without a scheme or a port`);
  return names.map((name) => name.toLowerCase().replace(/\.$/, ""));
}
