// Run by `npm version`: copies the new version to the chart, the clients, their guides and the
// changelog.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';

/** The files, by their spelling of `-dev`. */
const FILES = {
  '-dev': [
    'cluster/helm/rollcall/Chart.yaml',
    'src/client/core/options/client-name.ts',
    'clients/go/client_name.go',
    'clients/python/src/rollcall_client/_client_name.py',
    'clients/java/client/src/main/java/local/rollcall/ClientName.java',
  ],
  '.dev0': ['clients/python/pyproject.toml'],
  '-SNAPSHOT': [
    'clients/java/pom.xml',
    'clients/java/client/pom.xml',
    'clients/java/starter/pom.xml',
    'docs/guides/java.md',
    'docs/guides/spring.md',
  ],
};

const { npm_old_version: before, npm_new_version: after, npm_lifecycle_event: event } = process.env;
if (!/^\d+\.\d+\.\d+(?:-dev)?$/.test(after)) {
  process.stderr.write(`version ${after} does not suit every registry: use X.Y.Z or X.Y.Z-dev\n`);
  process.exit(2);
}
// `preversion` only validates, before npm changes package.json.
for (const [suffix, paths] of event === 'version' ? Object.entries(FILES) : []) {
  const [from, to] = [before, after].map((version) => version.replace('-dev', suffix));
  for (const path of paths) {
    // Elsewhere, a later occurrence would be the version of a dependency.
    const method = path.endsWith('Chart.yaml') ? 'replaceAll' : 'replace';
    writeFileSync(path, readFileSync(path, 'utf8')[method](from, to));
  }
  execFileSync('git', ['add', ...paths]);
}
if (event === 'version' && !after.endsWith('-dev')) {
  const changelog = readFileSync('CHANGELOG.md', 'utf8');
  if (!changelog.includes(`\n## [${after}]`))
    writeFileSync('CHANGELOG.md', changelog.replace('\n## [Unreleased]', `\n## [${after}]`));
  execFileSync('git', ['add', 'CHANGELOG.md']);
}
