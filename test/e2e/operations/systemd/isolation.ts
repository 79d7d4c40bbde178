// What the systemd suite needs before it enters its private network.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { ISOLATION, whyNoNamespaces } from '../../interop/tools/namespaces.ts';

export const ARCHIVE_DIRECTORY = join(repositoryRoot(), '.tmp/linux-archive');

/** See `Scenarios.isolation`. */
export function isolation(): readonly string[] {
  if (whyNoNamespaces() !== undefined) return [];
  rmSync(ARCHIVE_DIRECTORY, { recursive: true, force: true });
  mkdirSync(ARCHIVE_DIRECTORY, { recursive: true });
  const script = join(repositoryRoot(), 'build/packaging/linux-archive.js');
  execFileSync(process.execPath, [script], { cwd: ARCHIVE_DIRECTORY });
  return ISOLATION;
}
