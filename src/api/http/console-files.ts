// Loads the web console's static files from dist/console, with their content type, gzip encoding
// and digest.
import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { findUp } from '../../shared/package/find-up.ts';

export interface ConsoleFile {
  readonly type: string;
  readonly body: Buffer;
  /** The compressed body, or undefined if compression does not make it smaller. */
  readonly gzip: Buffer | undefined;
  /** The SHA-256 of the body, in base64. */
  readonly digest: string;
}

export type ConsoleFiles = ReadonlyMap<string, ConsoleFile>;

export const PAGE_FILE = 'index.html';
const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.mjs': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

export const sha256 = (content: string | Buffer): string =>
  createHash('sha256').update(content).digest('base64');

/** Returns the files by relative path, or an empty map if the console has not been built. */
export async function readConsoleFiles(): Promise<ConsoleFiles> {
  const folder = findUp('dist/console', PAGE_FILE);
  if (folder === undefined) return new Map();
  const names = await readdir(folder, { recursive: true });
  const files = names.map(async (name): Promise<readonly [string, ConsoleFile][]> => {
    const type = CONTENT_TYPES[extname(name)];
    if (type === undefined) return [];
    const body = await readFile(join(folder, name));
    const compressed = await promisify(gzip)(body, { level: 9 });
    const file = {
      type,
      body,
      gzip: compressed.length < body.length ? compressed : undefined,
      digest: sha256(body),
    };
    return [[name.replaceAll('\\', '/'), file]];
  });
  return new Map((await Promise.all(files)).flat());
}
