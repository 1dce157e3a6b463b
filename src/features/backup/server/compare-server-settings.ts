// Checks that all servers would write to the same archive, with keys that the others have. If they would not, the
// backup falls apart at the next election.
import { decode, encode } from "../../../codec/value.ts";
import { shownUrl } from "../../../config/backup.ts";
import type { Peer, PeerDispatcher } from "../../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../../types/error.ts";
import { messageOf } from "../../../util/error-reason.ts";
import type { Archive } from "../archive/archive-and-encryption.ts";
import { runName, type RunRecord } from "../archive/format.ts";
import { type BackupHost, type LeadingHost, otherServers } from "./host.ts";

const PATH = "/rpc/1/backup-settings";
const CALL_MS = 20_000;

/** The leader's key, and a run that it has stored. */
interface Question extends Pick<RunRecord, "number" | "id"> {
  readonly keyId: string;
}

interface Answer {
  readonly keyId: string;
  readonly hasKey: boolean;
  /** Why the server does not see the run, or "". */
  readonly flaw: string;
  /** The flaw lies in its settings, and is no failure to read. */
  readonly differs: boolean;
}

/** The result of asking one server. */
type Comparison = Pick<Answer, "flaw" | "differs">;

/** Answers the leader's questions. @param open gives this server's archive, with its current keys */
export function serveAgreement({ server, config }: BackupHost, dispatcher: PeerDispatcher, open: () => Archive): void {
  let seenId = "";
  dispatcher.serve(PATH, async (from, body) => {
    if (from.id !== server.leader) throw new OperationalError("refused", "only the leader asks for backup settings");
    const { number, id, keyId } = decode(body) as Question;
    const archive = open();
    let flaw = `does not find the leader's backup at ${shownUrl(config.to)}: all servers must share one storage`;
    let differs = true;
    try {
      if (seenId !== id && (await archive.read<RunRecord>(runName(number)))?.header.id === id) seenId = id;
    } catch (error) {
      flaw = `cannot read the archive: ${messageOf(error)}`;
      differs = false;
    }
    const answer: Answer = {
      keyId: archive.keyId,
      hasKey: archive.canOpen(keyId),
      flaw: seenId === id ? "" : flaw,
      differs,
    };
    return encode(answer);
  });
}

/** What the leader knows about one other server. */
interface Known {
  flaw: string;
  differs: boolean;
  /** How often in a row a flaw was found. One failed request, or a reload in progress, is no reason for alarm. */
  times: number;
  isAsked: boolean;
}

/** The comparisons of one leadership. */
export class Agreement {
  readonly #host: LeadingHost;
  readonly #known = new Map<string, Known>();

  constructor(host: LeadingHost) {
    this.#host = host;
  }

  /** How other servers differ from this one, or "". */
  get problem(): string {
    return this.#flawed.map(({ flaw }) => flaw).join("; ");
  }

  /** Whether the settings of a server are the cause of `problem`. */
  get differs(): boolean {
    return this.#flawed.some(({ differs }) => differs);
  }

  get #flawed(): Known[] {
    return otherServers(this.#host)
      .flatMap(({ id }) => this.#known.get(id) ?? [])
      .filter(({ times }) => times >= 2);
  }

  /** Asks the servers that are not being asked yet. A server that does not answer keeps its last result. */
  check(run: RunRecord): void {
    const { log } = this.#host;
    for (const peer of otherServers(this.#host)) {
      const known = this.#known.getOrInsert(peer.id, { flaw: "", differs: false, times: 0, isAsked: false });
      if (known.isAsked) continue;
      known.isAsked = true;
      const note = ({ flaw, differs }: Comparison): void => {
        known.flaw = `the server at ${peer.address} ${flaw}`;
        known.differs = differs;
        known.times = flaw === "" ? 0 : known.times + 1;
        known.isAsked = false;
        if (known.times === 2) log("error", "the servers' backup settings differ", { error: known.flaw });
      };
      this.#ask(peer, run).then(note, () => (known.isAsked = false));
    }
  }

  async #ask(peer: Peer, { number, id }: RunRecord): Promise<Comparison> {
    const { archive, client } = this.#host;
    const question: Question = { number, id, keyId: archive.keyId };
    const reply = await client.call(peer, PATH, encode(question), CALL_MS).catch(nullIfUnsupported);
    if (reply === null) return { flaw: "has no backup block, so backups stop if it becomes the leader", differs: true };
    const { keyId, hasKey, flaw, differs } = decode(reply) as Answer;
    if (hasKey && archive.canOpen(keyId)) return { flaw, differs };
    const keys = `has ${keyName(keyId)}, and the leader has ${keyName(archive.keyId)}`;
    return { flaw: `${keys}: give all servers the same backup.key_file`, differs: true };
  }
}

const keyName = (id: string): string => (id === "" ? "no backup key" : `backup key ${id}`);

function nullIfUnsupported(error: unknown): null {
  if (error instanceof OperationalError && error.code === "unsupported") return null;
  throw error;
}
