// Uploads with HTTP PUT. curl reads the credentials from ~/.netrc.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Release } from './part.ts';
import { run } from './tools.ts';

const CURL = [
  'curl',
  '--silent',
  '--show-error',
  '--globoff',
  '--netrc-optional',
  '--write-out',
  '%{http_code}',
];

const rejection = (method: string, url: string, status: string): Error =>
  new Error(
    `${method} ${url} returned ${status}: check \`files\` in release.yaml, and the credentials in ~/.netrc`,
  );

export const alreadyPublished = (url: string): Error =>
  new Error(
    `${url} exists with other content: set a new version with \`npm version\`, and build again`,
  );

/** Returns undefined if the file does not exist. */
export function download({ scratch }: Release, url: string): Buffer | undefined {
  const status = run(scratch, [...CURL, '--location', '--output', 'response', url]);
  if (status === '404') return undefined;
  if (status !== '200') throw rejection('GET', url, status);
  return readFileSync(join(scratch, 'response'));
}

export function upload({ scratch }: Release, path: string, url: string): void {
  const status = run(scratch, [...CURL, '--output', 'response', '--upload-file', path, url]);
  if (!status.startsWith('2')) throw rejection('PUT', url, status);
}

/** Users keep checksums, as in go.sum, so a published file never changes. */
export function uploadOnce(release: Release, path: string, url: string): void {
  const existing = download(release, url);
  if (existing === undefined) upload(release, path, url);
  else if (!existing.equals(readFileSync(path))) throw alreadyPublished(url);
}

/** Uploads every file of the release. SHA256SUMS is first, so two builds are never mixed. */
export function uploadRelease(release: Release, address: string): void {
  const { output, version } = release;
  for (const name of new Set(['SHA256SUMS', ...readdirSync(output)]))
    uploadOnce(release, join(output, name), `${address}/${version}/${name}`);
}
