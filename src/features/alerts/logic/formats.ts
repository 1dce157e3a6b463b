// The requests that receivers get. The webhook follows https://www.standardwebhooks.com, and Alertmanager's format
// https://prometheus.io/docs/alerting/latest/alerts_api.
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { count } from "../../../causes/words.ts";
import type { ReceiverConfig } from "../../../config/alerts.ts";
import type { AlertMessage } from "../../../state/tables/alert-messages.ts";
import type { AlertFormat } from "../../../types/alerts.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { utf8 } from "../../../util/bytes.ts";
import { plain, rankOf } from "./finding.ts";

/** How many messages go in one request. */
export const BATCH_MAX: Readonly<Record<AlertFormat, number>> = { webhook: 1, slack: 1000, alertmanager: 200 };
/** A chat message names this many causes, and counts the rest. */
const LINES_MAX = 20;
/** Discord refuses a longer post. The causes that do not fit are counted too. */
const CHAT_CHARS_MAX = 2000;
/** The characters reserved for the last lines of a chat message, such as "3 more alerts closed." */
const COUNTS_CHARS = 150;
const NAME_MAX = 256;

/** Where messages come from. */
export interface AlertSender {
  readonly datacenter: string;
  readonly pageUrl: string;
  readonly wallMs: number;
}

/** A POST. */
export interface Post {
  readonly url: string;
  readonly headers: [string, string][];
  readonly body: string;
}

/** The request for some messages, oldest first. @param dropped how many earlier ones the receiver never got. */
export function postOf(
  receiver: ReceiverConfig,
  all: readonly AlertMessage[],
  dropped: number,
  from: AlertSender,
): Post {
  const { format, url, secret, includeOutput } = receiver;
  const messages = includeOutput ? all : all.map((message) => ({ ...message, Output: "" }));
  const headers: Post["headers"] = [["Content-Type", "application/json"]];
  if (format === "slack") return { url, headers, body: JSON.stringify({ text: chatText(messages, dropped, from) }) };
  if (format === "alertmanager") {
    const alerts = messages.flatMap((message, at) => managerAlerts(message, at === 0 ? dropped : 0, from));
    const whole = url.replace(/(?:\/api\/v2\/alerts)?\/?(?=[?#]|$)/, "/api/v2/alerts");
    return { url: whole, headers, body: JSON.stringify(alerts) };
  }
  const message = messages[0]!;
  const body = JSON.stringify(webhookOf(message, dropped, from));
  const id = `msg_${message.ID}`;
  const seconds = String(Math.floor(from.wallMs / 1000));
  headers.push(["webhook-id", id], ["webhook-timestamp", seconds]);
  if (secret !== "") {
    const signature = hmac(sha256, decodeBase64(secret.replace("whsec_", "")), utf8(`${id}.${seconds}.${body}`));
    headers.push(["webhook-signature", `v1,${signature.toBase64()}`]);
  }
  return { url, headers, body };
}

const timeOf = (ms: number): string => new Date(ms).toISOString();

/** The address of the cause in the web UI. Undefined without `page_url`. */
function linkOf({ Kind, Name }: AlertMessage, { pageUrl, datacenter }: AlertSender): string | undefined {
  if (pageUrl === "") return undefined;
  if (Kind === "datacenter") return `${pageUrl}${datacenter}/cluster`;
  const tail = /^\w[\w.-]{0,255}$/.test(Name) ? `/${Name}` : `?name=${encodeURIComponent(plain(Name, NAME_MAX))}`;
  return `${pageUrl}${datacenter}/${Kind}s${tail}`;
}

function webhookOf(message: AlertMessage, dropped: number, from: AlertSender): object {
  return {
    type: `alert.${message.Event}`,
    timestamp: timeOf(message.Time),
    data: {
      id: message.Alert,
      datacenter: from.datacenter,
      kind: message.Kind,
      name: plain(message.Name, NAME_MAX),
      severity: message.Severity,
      since: timeOf(message.Since),
      summary: message.Summary,
      ending: message.Ending || undefined,
      change: message.Change || undefined,
      output: message.Output || undefined,
      url: linkOf(message, from),
      dropped: dropped || undefined,
    },
  };
}

/** Slack reads `<!channel>` as a mention, and other chats read `@channel` so. A space without width breaks that. */
const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll("@", "@\u200b");

/** Open alerts come first, the most severe on top. The messages of one alert stay together, in their order. */
function chatText(messages: readonly AlertMessage[], dropped: number, from: AlertSender): string {
  const latest = new Map(messages.map((each) => [each.Alert, each.Event === "closed" ? 0 : rankOf(each.Severity)]));
  const places = new Map([...latest.keys()].map((alert, at) => [alert, at]));
  const sorted = messages.toSorted(
    ({ Alert: a }, { Alert: b }) => latest.get(b)! - latest.get(a)! || places.get(a)! - places.get(b)!,
  );
  const lines = sorted.slice(0, LINES_MAX).map((message) => {
    const { Summary, Change, Output } = message;
    const link = linkOf(message, from);
    const text = [`${from.datacenter}:`, Summary, Change, Output && `Output: “${Output}”`].filter(Boolean).join(" ");
    return escaped(text) + (link === undefined ? "" : ` <${link}|Details>`);
  });
  const room = CHAT_CHARS_MAX - COUNTS_CHARS;
  while (lines.length > 1 && lines.join("\n").length > room) lines.pop();
  if ((lines[0]?.length ?? 0) > room) lines[0] = `${lines[0]!.slice(0, room - 1).replace(/[\ud800-\udbff]$/, "")}…`;
  const rest = sorted.slice(lines.length);
  const closed = rest.filter(({ Event }) => Event === "closed").length;
  if (rest.length > closed) lines.push(`${count(rest.length - closed, "more alert")} opened or got worse.`);
  if (closed > 0) lines.push(`${count(closed, "more alert")} closed.`);
  if (dropped > 0) lines.push(`${count(dropped, "earlier message")} could not be delivered.`);
  return lines.join("\n");
}

/** The severity is a label, so a new severity resolves the alert with the old one. */
function managerAlerts(message: AlertMessage, dropped: number, from: AlertSender): object[] {
  const { Event, Kind, Severity, Was, Since, Time } = message;
  const alertOf = (severity: string, endsMs?: number): object => ({
    labels: {
      alertname: `Proconsul${Kind[0]!.toUpperCase()}${Kind.slice(1)}`,
      datacenter: from.datacenter,
      [Kind === "datacenter" ? "problem" : Kind]: plain(message.Name, NAME_MAX),
      severity,
    },
    annotations: {
      summary: message.Summary,
      ending: message.Ending || undefined,
      change: message.Change || undefined,
      output: message.Output || undefined,
      dropped: dropped === 0 ? undefined : String(dropped),
    },
    startsAt: timeOf(Since),
    // Alertmanager refuses an end before the start, which a clock that was set back would give.
    endsAt: endsMs === undefined ? undefined : timeOf(Math.max(Since, endsMs)),
    generatorURL: linkOf(message, from),
  });
  if (Event === "closed") return [alertOf(Severity, Time)];
  if (Event === "test") return [alertOf(Severity, Time + 60_000)];
  return Was === "" ? [alertOf(Severity)] : [alertOf(Was, Time), alertOf(Severity)];
}
