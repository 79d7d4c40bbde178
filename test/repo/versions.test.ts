// Every release artifact has the version of package.json, and requires the same Node.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { repositoryRoot } from '../support/repository-root.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot(), path), 'utf8');

test('the lock file, the chart and the clients have the version of the server', () => {
  const { version } = JSON.parse(read('package.json')) as { readonly version: string };
  expect(JSON.parse(read('package-lock.json'))).toHaveProperty('version', version);
  const chart: unknown = parse(read('cluster/helm/rollcall/Chart.yaml'));
  expect(chart).toMatchObject({ version, appVersion: version });
  const pep440 = version.replace('-dev', '.dev0');
  expect(read('clients/python/pyproject.toml')).toContain(`\nversion = "${pep440}"\n`);
  const declarations = [
    'src/client/core/options/client-name.ts',
    'clients/go/client_name.go',
    'clients/python/src/rollcall_client/_client_name.py',
    'clients/java/client/src/main/java/local/rollcall/ClientName.java',
  ];
  for (const path of declarations)
    expect(/version += ['"](.*)['"]/i.exec(read(path))?.[1], path).toBe(version);
  const poms = ['.', 'client', 'starter'].map((module) => `clients/java/${module}/pom.xml`);
  for (const path of [...poms, 'docs/guides/java.md', 'docs/guides/spring.md'])
    expect(/\d+\.\d+\.\d+[\w-]*(?=<\/version>|`)/.exec(read(path))?.[0], path).toBe(
      version.replace('-dev', '-SNAPSHOT'),
    );
});

const [, minNode = ''] = /"node": ">=([\d.]+)"/.exec(read('package.json')) ?? [];
const [major, minor] = minNode.split('.');

test.for([
  ['src/programs/cli/main.ts', `{ major: ${major}, minor: ${minor} }`],
  ['packaging/build.mjs', `{ major: ${major}, minor: ${minor} }`],
  ['.ci/check-toolchains', `require Node ${minNode} `],
  ['README.md', `Node ${minNode} or newer`],
  ['.nvmrc', `${major}\n`],
  ['cluster/Dockerfile', `BASE=node:${major}-`],
  ['docker-compose.cluster.yml', `BASE_IMAGE:-node:${major}-`],
] as const)('%s has the Node version of package.json', ([path, text]) => {
  expect(read(path)).toContain(text);
});
