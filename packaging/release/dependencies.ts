// The bill of materials and the licence notices of the server and the Node SDK.
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Build } from './part.ts';
import { read, run, writeJson } from './tools.ts';

/** The libraries that are compiled into a package's native code. */
const NATIVE_LICENSES: Readonly<Record<string, readonly string[]>> = {
  'node_modules/classic-level': ['deps/leveldb/leveldb-1.20/LICENSE', 'deps/snappy/snappy/COPYING'],
};

/** An entry of package-lock.json. */
interface Locked {
  readonly version: string;
  readonly license?: string;
  readonly dev?: boolean;
}

/** The fields of CycloneDX that are changed here. */
interface BillOfMaterials {
  readonly metadata: { readonly component: { readonly 'bom-ref': string } };
  readonly components: readonly { readonly 'bom-ref': string }[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/** Maps NAME@VERSION to its notice, for each package that is installed with dist or bundled in it. */
function shippedPackages(source: string): ReadonlyMap<string, string> {
  // npm lists a bundled package as a development dependency. The build emits its licence.
  const bundled = readdirSync(join(source, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.LICENSE'))
    .map((path) => `node_modules/${basename(path, '.LICENSE')}`);
  const lock = JSON.parse(read(source, 'package-lock.json')) as {
    packages: Record<string, Locked>;
  };
  const notices = new Map<string, string>();
  for (const [path, { version, license = 'see its text', dev }] of Object.entries(lock.packages)) {
    if (path === '' || (dev && !bundled.includes(path))) continue;
    const id = `${path.replace(/^.*node_modules\//, '')}@${version}`;
    // The native code of other platforms is not installed.
    const files = existsSync(join(source, path))
      ? readdirSync(join(source, path), { withFileTypes: true })
      : [];
    const names = files
      .filter((file) => file.isFile() && /^(?:licen[cs]e|notice|copying)/i.test(file.name))
      .map((file) => file.name);
    const texts = [...names, ...(NATIVE_LICENSES[path] ?? [])].map((name) =>
      read(source, path, name).trim(),
    );
    notices.set(id, [`${'='.repeat(80)}\n${id} (${license})`, ...texts].join('\n\n'));
  }
  return notices;
}

export function describeDependencies({ source, output, version }: Build): void {
  const shipped = shippedPackages(source);
  const preface = `Rollcall's server and Node SDK contain or install the packages below. Their sources are on npm.
Other notices are inside the artifacts: node/LICENSE in the Linux archive, /usr/share/doc in the
image, and META-INF/THIRD-PARTY.txt in the Java client's jar.`;
  writeFileSync(
    join(output, 'THIRD-PARTY-NOTICES.txt'),
    `${[preface, ...shipped.values()].join('\n\n')}\n`,
  );

  const all = JSON.parse(
    run(source, ['npm', 'sbom', '--sbom-format=cyclonedx', '--package-lock-only']),
  ) as BillOfMaterials;
  const isShipped = (id: string): boolean =>
    shipped.has(id) || id === all.metadata.component['bom-ref'];
  const { node } = process.versions;
  writeJson(join(output, `rollcall-${version}.cdx.json`), {
    ...all,
    components: [
      // Scanners would ignore a bundled package that is still marked as one for development.
      ...all.components
        .filter((component) => isShipped(component['bom-ref']))
        .map((component) => Object.assign(component, { scope: undefined, properties: undefined })),
      {
        type: 'platform',
        name: 'node',
        version: node,
        purl: `pkg:generic/node@${node}`,
        description: 'Only in the Linux archive',
      },
    ],
    dependencies: all.dependencies
      .filter(({ ref }) => isShipped(ref))
      .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter(isShipped) })),
  });
}
