// A new, owner-only file for a secret. The file is created before the secret is generated, because
// a secret that could not be saved cannot be retrieved again.
import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { ConfigError } from '../../shared/config/config-error.ts';
import { errorCode } from '../../shared/lib/errors.ts';
import { CommandFailed } from './context.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';

export interface SecretFile {
  write(content: string | Uint8Array): void;
  /** Removes the file if nothing was written. */
  close(): void;
}

/**
 * `option` names the source of the path in errors. `alternative` says how to get the content on
 * standard output. Throws CommandFailed if the path exists or cannot be created.
 */
export function openSecretFile(option: string, path: string, alternative: string): SecretFile {
  let isWritten = false;
  const file = open(option, path, alternative);
  return {
    write(content) {
      writeFileSync(file, content);
      fsyncSync(file);
      isWritten = true;
    },
    close() {
      closeSync(file);
      if (!isWritten) rmSync(path, { force: true });
    },
  };
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'cannot be created: its directory does not exist',
  EACCES: 'cannot be created: its directory is not writable',
};

function open(option: string, path: string, alternative: string): number {
  if (path.trim() === '')
    throw new ConfigError(`${option}: is empty: specify the path of a new file`);
  try {
    // An exclusive create follows no link, and opens no pipe or device.
    return openSync(path, 'wx', 0o600);
  } catch (error) {
    const code = errorCode(error);
    const problem =
      code === 'EEXIST'
        ? `already exists and will not be overwritten: specify a new file, or ${alternative}`
        : (PROBLEMS[code] ?? `cannot be created (${code})`);
    throw new CommandFailed(`${option}: ${path} ${problem}`, EXIT.failed);
  }
}
