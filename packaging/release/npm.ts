// The npm packages, and the Linux archive that is made from the server's.
import { existsSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { Addresses } from './addresses.ts';
import { describeDependencies } from './dependencies.ts';
import type { Build, Part } from './part.ts';
import { read, run, runUpload, writeJson } from './tools.ts';

/** npm prefers a scope's registry, as from ~/.npmrc, to `registry`. So both are set. */
const registrySettings = ({ npm: url, npm_scope: scope }: Addresses): Record<string, string> => ({
  registry: `${url}/`,
  ...(scope && { [`@${scope}:registry`]: `${url}/` }),
});

/** The file has the same name with and without a scope. */
function pack({ output, version, addresses }: Build, folder: string, name: string): void {
  run(folder, ['npm', 'pack', '--pack-destination', output]);
  const [file, scope] = [`${name}-${version}.tgz`, addresses.npm_scope];
  if (scope) renameSync(join(output, `${scope}-${file}`), join(output, file));
}

/** Returns the path of the server package, which it builds once. */
function serverPackage(build: Build): string {
  const { source, output, version, commit, addresses } = build;
  const file = join(output, `rollcall-${version}.tgz`);
  if (existsSync(file)) return file;
  const { npm: registry, npm_scope: scope, repository } = addresses;
  writeJson(join(source, 'package.json'), {
    ...(JSON.parse(read(source, 'package.json')) as object),
    ...(scope && { name: `@${scope}/rollcall` }),
    gitHead: commit,
    // A checkout stays private, so that `npm publish` cannot send it to the public registry.
    ...(registry && { private: undefined, publishConfig: registrySettings(addresses) }),
    ...(repository && {
      homepage: repository,
      repository: { type: 'git', url: `git+${repository}.git` },
    }),
  });
  pack(build, source, 'rollcall');
  run(source, ['npm', 'run', 'build:tools']);
  describeDependencies(build);
  return file;
}

export const npm: Part = {
  field: 'npm',
  build(build) {
    serverPackage(build);
    const folder = run(build.source, [process.execPath, 'build/packaging/client-package.js']);
    pack(build, folder, 'rollcall-client');
  },
  publish(release) {
    const { output, version, addresses } = release;
    const settings = {
      ...registrySettings(addresses),
      tag: version.includes('-') ? 'next' : 'latest',
    };
    const flags = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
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
    run(build.output, [process.execPath, script, serverPackage(build)], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  },
};
