// Which names of files are passed over, and which work on Linux, macOS and Windows alike.
// https://learn.microsoft.com/en-us/windows/win32/fileio/naming-a-file
import { utf8 } from "../../../util/bytes.ts";

const HIDDEN = /^(?:\.|__MACOSX$)/;
const LEFT_OVER = /~$|^#.*#$|^~\$|\.(?:sw[op]|bak|orig|rej|tmp)$|:Zone\.Identifier$/is;
const NO_DATA = /^(?:thumbs\.db|desktop\.ini|icon\r|readme(?:\.(?:md|txt|rst|adoc))?)$/i;

/** True for a file or a folder that is never looked at. */
export const isHidden = (name: string): boolean => HIDDEN.test(name);

/** True for a file that an editor or a system has left, or that is meant for people. */
export const isIgnored = (name: string): boolean => isHidden(name) || LEFT_OVER.test(name) || NO_DATA.test(name);

const NAME_BYTES_MAX = 120;
const UNSAFE = /[<>:"/\\|?*\p{C}\p{Zl}\p{Zp}\ufffd]|^\s|[\s.]$|~\d/u;
const DEVICE = /^(?:con|prn|aux|nul|conin\$|conout\$|(?:com|lpt)[\d\u00b9\u00b2\u00b3]) *(?:\.|$)/i;

/** True if a file or a folder of this name comes back from git under the same name on every system, and is read. */
export const isPortable = (name: string): boolean =>
  name !== "" &&
  !UNSAFE.test(name) &&
  !DEVICE.test(name) &&
  !isIgnored(name) &&
  name === name.normalize("NFC") &&
  utf8(name).length <= NAME_BYTES_MAX;

/** Is the same for paths that some file system takes for one. */
export const foldedPath = (path: string): string => path.toLowerCase().toUpperCase().normalize("NFD");

/** The extensions of files with records. */
export const STRUCTURED: RegExp = /\.(?:hcl|json)$/i;
