// The image, and the Compose files and the Helm chart that run it.
import { spawnSync } from 'node:child_process';
import { cpSync, globSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Document, parseDocument, visit } from 'yaml';
import { isLoopback } from './addresses.ts';
import type { Build, Part } from './part.ts';
import { archive, edit, run, runUpload } from './tools.ts';

/** The Compose files, and the manual with what it links to. */
const COMPOSE_PATHS = [
  'docker-compose.cluster.yml',
  'cluster/compose',
  'cluster/deploy.sh',
  'cluster/helm',
  'cluster/prometheus',
  'examples',
  'proto',
  'docs',
  'LICENSE',
];

function editYaml(path: string, change: (document: Document) => void): void {
  edit(path, (text) => {
    const document = parseDocument(text);
    change(document);
    return document.toString({ lineWidth: 0, flowCollectionPadding: false });
  });
}

/** Makes the files pull the released image, instead of building one. */
function packComposeFiles(build: Build): void {
  const { source, scratch, version, addresses } = build;
  const folder = join(scratch, 'compose/rollcall');
  const pages = readdirSync(source).filter((name) => name.endsWith('.md'));
  for (const path of [...pages, ...COMPOSE_PATHS])
    cpSync(join(source, path), join(folder, path), { recursive: true });
  // Without a registry, the image comes from `docker load`.
  const removed = addresses.image === undefined ? ['build'] : ['build', 'pull_policy'];
  const files = ['docker-compose.cluster.yml', 'cluster/compose/*.yml', 'examples/compose/*.yaml'];
  for (const file of globSync(files, { cwd: folder })) {
    const path = join(folder, file);
    edit(path, (text) =>
      text.replaceAll('rollcall:local', `${addresses.image ?? 'rollcall'}:${version}`),
    );
    editYaml(path, (document) =>
      visit(document, {
        Pair: (_, { key }) => (removed.includes(String(key)) ? visit.REMOVE : undefined),
      }),
    );
  }
  archive(build, `rollcall-compose-${version}.tar.gz`, join(folder, '..'), 'rollcall');
}

export const image: Part = {
  field: 'image',
  whySkipped: () =>
    spawnSync('docker', ['info']).status === 0 ? undefined : 'no Docker engine is running',
  build(build) {
    const { source, output, version, commit, time, addresses } = build;
    const tag = `rollcall:${version}`;
    const labels = {
      title: 'Rollcall',
      version,
      revision: commit,
      created: time,
      licenses: 'Apache-2.0',
      ...(addresses.repository && { source: addresses.repository }),
    };
    const base = process.env['ROLLCALL_BASE_IMAGE'];
    const flags = [
      ...Object.entries(labels).map(
        ([key, value]) => `--label=org.opencontainers.image.${key}=${value}`,
      ),
      ...(base ? [`--build-arg=BASE=${base}`] : []),
    ];
    run(source, ['docker', 'build', '--file=cluster/Dockerfile', `--tag=${tag}`, ...flags, '.']);
    const name = `rollcall-image-${version}${process.arch === 'x64' ? '' : `-${process.arch}`}`;
    run(output, ['docker', 'save', `--output=${name}.tar`, tag]);
    run(output, [
      'syft',
      `docker-archive:${name}.tar`,
      '--select-catalogers=-file',
      `--output=cyclonedx-json=${name}.cdx.json`,
    ]);
    packComposeFiles(build);
  },
  publish({ output, version }, address) {
    const docker = (...args: readonly string[]): string => run(output, ['docker', ...args]);
    const [loaded, index] = [`rollcall:${version}`, `${address}:${version}`];
    const push = (tag: string): void => {
      docker('tag', loaded, tag);
      docker('push', tag);
      docker('image', 'rm', tag);
    };
    const files = readdirSync(output).filter((name) => /^rollcall-image-.*\.tar$/.test(name));
    const tags = files.map((file) => {
      docker('load', `--input=${file}`);
      const tag = `${index}-${docker('image', 'inspect', '--format={{.Architecture}}', loaded)}`;
      push(tag);
      return tag;
    });
    if (tags.length === 1) {
      // Docker rejects an index that lacks the host's architecture, but emulates a plain image.
      push(index);
      return;
    }
    const flags = isLoopback(address) ? ['--insecure'] : [];
    docker('manifest', 'create', '--amend', ...flags, index, ...tags);
    docker('manifest', 'push', '--purge', ...flags, index);
  },
};

export const chart: Part = {
  field: 'charts',
  build({ source, scratch, output, version, addresses }) {
    const folder = join(source, 'cluster/helm/rollcall');
    cpSync(join(source, 'LICENSE'), join(folder, 'LICENSE'));
    if (addresses.image) {
      editYaml(join(folder, 'values.yaml'), (values) => {
        values.setIn(['image', 'repository'], addresses.image);
        values.setIn(['image', 'tag'], version);
      });
    }
    if (addresses.repository)
      editYaml(join(folder, 'Chart.yaml'), (about) => about.set('sources', [addresses.repository]));
    run(scratch, ['helm', 'package', folder]);
    // Helm's own name for the archive is that of the server package.
    cpSync(join(scratch, `rollcall-${version}.tgz`), join(output, `rollcall-chart-${version}.tgz`));
  },
  publish(release, address) {
    const file = join(release.output, `rollcall-chart-${release.version}.tgz`);
    const flags = isLoopback(address) ? ['--plain-http'] : [];
    runUpload(release, 'chart', ['helm', 'push', file, address, ...flags]);
  },
};
