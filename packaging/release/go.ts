// The Go module, as the static files of the GOPROXY protocol (docs/development/releasing.md).
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { GITHUB } from './addresses.ts';
import { download, upload, uploadOnce } from './file-server.ts';
import type { Part } from './part.ts';
import { archive, run, writeJson } from './tools.ts';

const MODULE = 'rollcall.local/rollcall';
const VERSIONS = `go/${MODULE}/@v`;

export const go: Part = {
  field: 'files',
  build(build) {
    const { source, scratch, version, time } = build;
    const stem = join(scratch, VERSIONS, `v${version}`);
    mkdirSync(join(scratch, VERSIONS), { recursive: true });
    // Only committed content, so that the hash in go.sum is the same for every publisher.
    run(join(source, 'clients/go'), [
      'git',
      'archive',
      `--prefix=${MODULE}@v${version}/`,
      `--output=${stem}.zip`,
      'HEAD',
    ]);
    // `go mod verify` fails for an archive that has entries for directories.
    run(scratch, ['zip', '--delete', `${stem}.zip`, '*/']);
    cpSync(join(source, 'clients/go/go.mod'), `${stem}.mod`);
    writeJson(`${stem}.info`, { Version: `v${version}`, Time: time });
    writeFileSync(join(scratch, VERSIONS, 'list'), `v${version}\n`);
    archive(build, `rollcall-go-${version}.tar.gz`, scratch, 'go');
  },
  publish(release, address) {
    // A release on GitHub has no directories, so its users unpack the archive themselves.
    if (address === GITHUB) return;
    const { output, scratch, version } = release;
    run(scratch, ['tar', '-xzf', join(output, `rollcall-go-${version}.tar.gz`)]);
    for (const extension of ['zip', 'mod', 'info']) {
      const path = `${VERSIONS}/v${version}.${extension}`;
      uploadOnce(release, join(scratch, path), `${address}/${path}`);
    }
    const [list, url] = [join(scratch, VERSIONS, 'list'), `${address}/${VERSIONS}/list`];
    const earlier = download(release, url)?.toString().match(/.+/g) ?? [];
    writeFileSync(list, `${[...new Set([...earlier, `v${version}`])].join('\n')}\n`);
    upload(release, list, url);
  },
};
