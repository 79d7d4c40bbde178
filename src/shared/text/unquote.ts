// Strips the stray quotes, spaces and line endings that the environment files of containers and
// services leave around values.
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { errorCode } from '../lib/errors.ts';

/** Removes surrounding whitespace and quotes. */
export function unquote(text: string): string {
  const trimmed = text.trim();
  const [, , inner] = /^(["'`])((?:(?!\1).)*)\1$/s.exec(trimmed) ?? [];
  return (inner ?? trimmed).trim();
}

/**
 * Unquotes a path and expands a leading ~, as a shell would have. A path that exists as it is
 * written stays: a node that no longer found its data there would start empty.
 */
export function cleanPath(text: string, home?: string): string {
  if (existsSync(text)) return text.replace(/^~/, './~');
  return unquote(text).replace(/^~(?=\/|$)/, () => home || homedir());
}

const FILE_ERROR_TEXTS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
};

/** Describes a common file read error. Returns undefined for other errors. */
export function fileErrorText(error: unknown): string | undefined {
  const code = errorCode(error);
  return FILE_ERROR_TEXTS[code];
}
