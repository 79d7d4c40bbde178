// Lints the documentation: links resolve, paths in backticks exist, pages stay within the size
// limit, and docs/development/testing.md lists every suite.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { describe, expect, test } from 'vitest';
import { suites } from '../suite-list.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const exists = (path: string): boolean => existsSync(join(root, path));

const markdownIn = (folder: string): readonly string[] =>
  readdirSync(join(root, folder), { recursive: folder !== '.', encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(folder, name));
const documents = [...markdownIn('.'), ...markdownIn('docs')];

/** The link anchors of a page's headings. */
function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w\- ]/g, '')
      .trim()
      .replaceAll(' ', '-'),
  );
}

function brokenLinks(path: string, text: string): readonly string[] {
  const broken: string[] = [];
  for (const [link, file = '', anchor = ''] of text.matchAll(/\]\(([^)#\s]*)#?([^)]*)\)/g)) {
    if (/^[a-z]+:/.test(file)) continue;
    const target = file === '' ? path : normalize(join(dirname(path), file));
    const isBroken =
      !exists(target) || (anchor !== '' && !anchorsOf(read(target)).includes(anchor));
    if (isBroken) broken.push(`${path}: ${link}`);
  }
  return broken;
}

/** Returns missing paths. Checks those that start with a folder of the root, src or test. */
function missingFiles(path: string, text: string): readonly string[] {
  const named = [...text.matchAll(/`([\w-]+\/[\w./-]+\.(?:ts|sh|md))`/g)].map(([, at = '']) => at);
  return named
    .filter((file) => !['', 'src', 'test', 'docs'].some((base) => exists(join(base, file))))
    .map((file) => `${path}: ${file}`);
}

/** Finds merge conflict markers. */
const conflictMarkers = (text: string): readonly string[] =>
  text.match(/^(?:<{7}|>{7}) .*$/gm) ?? [];

/** Counts words as `wc -w` does. */
const wordCount = (path: string): number => read(path).match(/\S+/g)?.length ?? 0;

const cellCount = (row: string): number => row.split(/(?<!\\)\|/).length;

/** Markdown drops the cells of a row that its header lacks. */
const unevenRows = (text: string): readonly string[] =>
  (text.match(/(?:^\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [header = '', ...rows] = table.trim().split('\n');
    return rows.filter((row) => cellCount(row) !== cellCount(header));
  });

/** Returns the long-running suites whose command is missing from docs/development/testing.md. */
const unlistedSuites = (names: readonly string[], text: string): readonly string[] =>
  names.filter((name) => !new RegExp(`npm run (?:suite -- )?${name}[ \`]`).test(text));

describe('the documents', () => {
  test('have no broken links', () => {
    expect(documents.length).toBeGreaterThan(25);
    expect(documents.flatMap((path) => brokenLinks(path, read(path)))).toEqual([]);
  });

  test('stay within the size limit', () => {
    // The CLI reference is generated, and is searched rather than read.
    const prose = documents.filter((path) => path !== 'docs/reference/cli.md');
    const long = prose.filter((path) => Buffer.byteLength(read(path)) > 20_000);
    expect(long, 'over 20 KB: split the page by topic').toEqual([]);
  });

  test('introduce the concepts in at most 800 words', () => {
    expect(wordCount('docs/concepts.md')).toBeLessThanOrEqual(800);
  });

  test('name only files that exist', () => {
    expect(documents.flatMap((path) => missingFiles(path, read(path)))).toEqual([]);
  });

  test('contain no merge conflict markers', () => {
    expect(documents.flatMap((path) => conflictMarkers(read(path)))).toEqual([]);
    expect(conflictMarkers('a\n<<<<<<< HEAD\nb\n=======\nc\n>>>>>>> other\n')).toHaveLength(2);
  });

  test('have tables whose rows match their headers', () => {
    expect(documents.flatMap((path) => unevenRows(read(path)))).toEqual([]);
    expect(unevenRows('| a |\n|---|\n| b \\| c |\n| d | e |\n')).toEqual(['| d | e |']);
  });

  test('list every suite in docs/development/testing.md', () => {
    expect(Object.keys(suites).length).toBeGreaterThan(15);
    expect(unlistedSuites(Object.keys(suites), read('docs/development/testing.md'))).toEqual([]);
  });

  test('are checked effectively: injected errors are detected', () => {
    expect(brokenLinks('docs/a.md', '[x](lost.md) [y](../README.md#no-such-heading)')).toHaveLength(
      2,
    );
    expect(
      brokenLinks('docs/a.md', '[x](reference/glossary.md) [y](../README.md#first-steps)'),
    ).toEqual([]);
    expect(missingFiles('docs/a.md', '`node/lost.ts`, `core/node/runtime/inputs.ts`')).toEqual([
      'docs/a.md: node/lost.ts',
    ]);
    expect(unlistedSuites(['fuzz', 'sim'], '`npm run sim -- --seed 7`')).toEqual(['fuzz']);
  });
});
