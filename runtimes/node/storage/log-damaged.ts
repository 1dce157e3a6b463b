// The error that stops a server whose log was changed by something other than the server.
import { OperationalError } from "../../../src/types/error.ts";
import { JOIN_AS_NEW } from "../../../src/types/join-as-new.ts";

const REMEDY =
  "Nothing was changed on disk. Acknowledged writes may be lost, so this server must not use the remaining log. " +
  `If there are other servers, let it join as a new one: ${JOIN_AS_NEW}. ` +
  'If it is the only server, restore a backup. For a server from "proconsul init", do that with "init -rebuild".';

/** Thrown by `load` for anything that a crash or a power cut does not explain. */
export class LogDamaged extends OperationalError {
  override readonly name: string = "LogDamaged";
  readonly file: string;
  /** The offset in the file where the damage starts. */
  readonly offset: number;

  constructor(file: string, offset: number, what: string) {
    super("storage-failed", `The Raft log is damaged: ${file}, offset ${offset}: ${what}. ${REMEDY}`);
    this.file = file;
    this.offset = offset;
  }
}
