// Lints the documentation: the index lists every page, and links and paths resolve, also those in
// the program's messages and comments.
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { describe, expect, test } from 'vitest';
import { suites } from '../suite-list.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const exists = (path: string): boolean => existsSync(join(root, path));

const BUILT = /(?:^|\/)(?:node_modules|target|gen|__pycache__)$/;
const filesOf = (patterns: readonly string[]): readonly string[] =>
  globSync([...patterns], { cwd: root, exclude: (path) => BUILT.test(path) }).toSorted();

const documents = filesOf(['*.md', '{docs,examples,clients,test}/**/*.md']);
const pages = documents.filter((path) => path.startsWith('docs/') && path !== 'docs/README.md');
/** The files whose messages, help texts and comments may name a page. */
const sources = filesOf([
  '{src,proto,clients,cluster,packaging,examples}/**/*.{ts,tsx,mjs,proto,go,py,java,sh,yml,yaml,tpl,txt,json}',
  '.github/**/*.yml',
  '*.{yml,ts}',
]);

const headingsOf = (text: string): readonly string[] =>
  Array.from(
    text.replaceAll(/^ *```[^]*?^ *```/gm, '').matchAll(/^#+ (.*)$/gm),
    ([, one = '']) => one,
  );

/** The link anchors of a page's headings. */
const anchorsOf = (text: string): readonly string[] =>
  headingsOf(text).map((heading) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w\- ]/g, '')
      .trim()
      .replaceAll(' ', '-'),
  );

/** Finds `docs/page.md`, `docs/page.md#anchor` and `"Heading" in docs/page.md` that lead nowhere. */
function brokenReferences(text: string): readonly string[] {
  const joined = text.replaceAll(/['"]\s*\+\s*['"]/g, '');
  const pattern =
    /(?:"([A-Z][^"\n]+?)\\?" in )?(?<![\w.-]\/|\w)(docs\/[\w/.-]+\.md)(?:#([\w-]+))?/g;
  return Array.from(joined.matchAll(pattern))
    .filter(([, heading, page = '', anchor]) => {
      if (!exists(page)) return true;
      if (heading !== undefined && !headingsOf(read(page)).includes(heading)) return true;
      return anchor !== undefined && !anchorsOf(read(page)).includes(anchor);
    })
    .map(([reference]) => reference);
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

  test('are each listed once in the index, with a question', () => {
    const rows = read('docs/README.md').matchAll(/^\| \[.+\]\((.+)\) \| .+\? \|$/gm);
    expect(Array.from(rows, ([, path]) => `docs/${path}`).toSorted()).toEqual(pages);
  });

  test('exist where the program and its comments name them', () => {
    expect(sources.filter((path) => read(path).includes('docs/')).length).toBeGreaterThan(100);
    const broken = sources.flatMap((path) =>
      brokenReferences(read(path)).map((one) => `${path}: ${one}`),
    );
    expect(broken).toEqual([]);
  });

  test('name earlier releases only where those are the subject', () => {
    const subjects = ['operations/upgrading', 'reference/benchmarks', 'design/formats'];
    const others = pages.filter((path) => !subjects.some((one) => path === `docs/${one}.md`));
    const release = /(?<![\w.@-])0\.[1-7]\.0(?![\w.]*\d)/;
    expect(['README.md', ...others].filter((path) => release.test(read(path)))).toEqual([]);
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
    expect(brokenLinks('docs/a.md', '[x](start.md) [y](README.md#for-newcomers)')).toEqual([]);
    expect(missingFiles('docs/a.md', '`node/lost.ts`, `core/node/runtime/inputs.ts`')).toEqual([
      'docs/a.md: node/lost.ts',
    ]);
    const references = ['docs/lost.md', 'docs/start.md#lost', '"Lost" in docs/start.md'];
    expect(brokenReferences([...references, 'docs/README.md#for-newcomers'].join(', '))).toEqual(
      references,
    );
    expect(unlistedSuites(['fuzz', 'sim'], '`npm run sim -- --seed 7`')).toEqual(['fuzz']);
  });
});
