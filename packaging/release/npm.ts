// The npm packages, and the Linux archive that is made from the server's.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describeDependencies } from './dependencies.ts';
import type { Build, Part } from './part.ts';
import { read, run, runUpload, writeJson } from './tools.ts';

/** Returns the path of the server package, which it builds once. */
function serverPackage(build: Build): string {
  const { source, output, version, commit, addresses } = build;
  const file = join(output, `rollcall-${version}.tgz`);
  if (existsSync(file)) return file;
  const { npm: registry, repository } = addresses;
  writeJson(join(source, 'package.json'), {
    ...(JSON.parse(read(source, 'package.json')) as object),
    gitHead: commit,
    // A checkout stays private, so that `npm publish` cannot send it to the public registry.
    ...(registry && { private: undefined, publishConfig: { registry: `${registry}/` } }),
    ...(repository && {
      homepage: repository,
      repository: { type: 'git', url: `git+${repository}.git` },
    }),
  });
  run(source, ['npm', 'pack', '--pack-destination', output]);
  run(source, ['npm', 'run', 'build:tools']);
  describeDependencies(build);
  return file;
}

export const npm: Part = {
  field: 'npm',
  build(build) {
    serverPackage(build);
    const folder = run(build.source, [process.execPath, 'build/packaging/client-package.js']);
    run(folder, ['npm', 'pack', '--pack-destination', build.output]);
  },
  publish(release, address) {
    const { output, version } = release;
    const flags = [`--registry=${address}/`, `--tag=${version.includes('-') ? 'next' : 'latest'}`];
    for (const name of ['rollcall', 'rollcall-client'])
      runUpload(release, name, [
        'npm',
        'publish',
        join(output, `${name}-${version}.tgz`),
        ...flags,
      ]);
  },
};

export const linux: Part = {
  field: 'files',
  build(build) {
    const script = join(build.source, 'build/packaging/linux-archive.js');
    run(build.output, [process.execPath, script, serverPackage(build)]);
  },
};
