// Lists the folders of golden files, and unpacks their data directories.
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GoldenManifest } from './manifest.ts';
import { unpack } from './pack.ts';

export const golden = import.meta.dirname;

export const versions = readdirSync(golden, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => ({
    name,
    manifest: JSON.parse(readFileSync(join(golden, name, 'book.json'), 'utf8')) as GoldenManifest,
  }));

export const dataDirs = versions.flatMap(({ name, manifest }) =>
  Object.entries(manifest.dataDirs).map(([which, expected]) => ({ name, which, expected })),
);

/** Returns a new directory in `parent`. */
export function unpackDataDir(parent: string, name: string, which: string): string {
  const directory = mkdtempSync(join(parent, `${which}-`));
  unpack(readFileSync(join(golden, name, `${which}.data-dir.br`)), directory);
  return directory;
}
