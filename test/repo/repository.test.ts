// Runs the repository's own lint rules, so that a forbidden import, an impure core or an oversized
// file fails the build.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { minVersion, satisfies } from 'semver';
import { describe, expect, test } from 'vitest';
import { checkStyle, STYLE_RULE_PREFIXES } from './style-rules.ts';
import { checkImports, FOLDERS, IMPORT_RULE_PREFIXES, LAYERS } from './import-rules.ts';
import { logEvents, OTHER_WRITERS, RESERVED_KEYS } from './log-keys.ts';
import { checkPurity, PURE_FOLDERS } from './purity.ts';
import { describeFinding, readSourceTree, unmatchedPrefixes } from './source-tree.ts';

interface LockedPackage {
  readonly engines?: { readonly node?: string };
}

const root = join(import.meta.dirname, '../..');
const files = readSourceTree(root);

describe('this repository', () => {
  test('was read completely: the contract files are present', () => {
    const paths = files.map((file) => file.path);
    expect(paths).toContain('src/core/raft/types.ts');
    expect(paths).toContain('src/core/ports/ports.ts');
    expect(paths.length).toBeGreaterThan(25);
  });

  test.for(['src', 'test/unit'])('%s contains only the six layers', (folder) => {
    expect(readdirSync(join(root, folder)).toSorted()).toEqual(Object.keys(LAYERS).toSorted());
  });

  test('every path in a rule matches a file', () => {
    const prefixes = [...IMPORT_RULE_PREFIXES, ...STYLE_RULE_PREFIXES, ...PURE_FOLDERS];
    expect(unmatchedPrefixes(files, [...prefixes, 'src/raft/'])).toEqual(['src/raft/']);
  });

  test('imports follow the dependency rules', () => {
    expect(checkImports(files).map(describeFinding)).toEqual([]);
  });

  test('docs/development/source.md lists the same dependency rules', () => {
    const text = readFileSync(join(root, 'docs/development/source.md'), 'utf8');
    const rows = text.matchAll(/^\| `src\/([\w/]+)` \|.*\| ?([^|]*) \|$/gm);
    const documented = [...rows].map(([, folder = '', names = '']) => [
      folder,
      names === '' ? [] : names.split(', ').toSorted(),
    ]);
    const enforced = Object.entries(FOLDERS).map(([folder, names]) => [folder, names.toSorted()]);
    expect(Object.fromEntries(documented)).toEqual(Object.fromEntries(enforced));
  });

  test('CONTRIBUTING.md gives each source folder a command that finds tests', () => {
    const text = readFileSync(join(root, 'CONTRIBUTING.md'), 'utf8');
    const rows = [...text.matchAll(/^\| `(src\/[\w/]+)` \| `npx vitest run (\S+)` \|/gm)];
    const unlisted = Object.keys(FOLDERS).filter(
      (folder) => !rows.some(([, listed]) => `src/${folder}/`.startsWith(`${listed}/`)),
    );
    expect(unlisted).toEqual([]);
    const paths = rows.flatMap(([, source, tests]) => [`${source}/`, `${tests}/`]);
    expect(unmatchedPrefixes(files, paths)).toEqual([]);
  });

  test('raft/ and registry/ are pure', () => {
    expect(checkPurity(files).map(describeFinding)).toEqual([]);
  });

  test('files follow the style rules: size, names, opening comment, language features', () => {
    expect(checkStyle(files).map(describeFinding)).toEqual([]);
  });

  test('no log event repeats a key that the logger writes', () => {
    expect(unmatchedPrefixes(files, OTHER_WRITERS)).toEqual([]);
    const events = logEvents(files);
    expect(events.length).toBeGreaterThan(80);
    expect(events.filter(({ keys }) => keys.some((key) => RESERVED_KEYS.has(key)))).toEqual([]);
  });

  test('all dependencies support the oldest Node that the package does', () => {
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
      readonly packages: Readonly<Record<string, LockedPackage>>;
    };
    const oldest = minVersion(packages['']?.engines?.node ?? '') ?? '';
    const unsupported = Object.entries(packages).filter(
      ([, { engines }]) => !satisfies(oldest, engines?.node ?? '*'),
    );
    expect(unsupported.map(([path]) => path)).toEqual([]);
  });
});
