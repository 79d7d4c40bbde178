// What the host of a release and its users rely on: the fields of release.yaml and the file names.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FIELD_NAMES } from '../../../packaging/release/addresses.ts';

export function releaseSurface(root: string): readonly string[] {
  const page = readFileSync(join(root, 'docs/operations/hosting.md'), 'utf8');
  const [, artifacts = ''] = /^## Artifacts\n([^]*?)^## /m.exec(page) ?? [];
  const files = [...artifacts.matchAll(/^\|[^|]*\|([^|]*)\|/gm)].flatMap(([, cell = '']) =>
    [...cell.matchAll(/`([\w*][^`]*)`/g)].map(([, name]) => `release file ${name}`),
  );
  return [...FIELD_NAMES.map((name) => `release field ${name}`), ...files];
}
