// Short paths to the sockets in a directory, because a Unix socket address holds only about 100
// bytes of path.
import {
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { join, resolve } from 'node:path';

/** sun_path holds 108 bytes on Linux and 104 on macOS, the terminating zero included. */
const MAX_PATH_BYTES = 100;

export interface SocketDirectory {
  /** A path to `entry` that can be bound or connected to, until `close`. */
  pathOf(entry: string): string;
  /** Sockets that are already bound stay in the directory. */
  close(): void;
}

/** Throws if the directory cannot be opened. `hasProc`: whether /proc/self/fd exists. */
export function openSocketDirectory(
  directory: string,
  hasProc = existsSync('/proc/self/fd'),
): SocketDirectory {
  const fd = openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY);
  let temporary: string | undefined;
  const alias = (): string => {
    if (hasProc) return `/proc/self/fd/${fd}`;
    if (temporary === undefined) {
      // Not os.tmpdir(), which may be long itself.
      temporary = mkdtempSync('/tmp/rollcall-lock-');
      symlinkSync(resolve(directory), join(temporary, 'link'));
    }
    return join(temporary, 'link');
  };
  return {
    pathOf(entry) {
      const path = join(directory, entry);
      return Buffer.byteLength(path) <= MAX_PATH_BYTES ? path : join(alias(), entry);
    },
    close() {
      closeSync(fd);
      // Removes the link without following it.
      if (temporary !== undefined) rmSync(temporary, { recursive: true, force: true });
    },
  };
}
