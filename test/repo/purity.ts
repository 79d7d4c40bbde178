// Checks that raft/ and registry/ are pure and synchronous. The simulator and the state hash depend
// on byte-for-byte determinism, so these folders may not use time, randomness, I/O or the event
// loop.
import { type Finding, type SourceFile, type SyntaxNode, walk } from './source-tree.ts';

/** The allowed packages, which only compute. All others, including node: modules, are rejected. */
const PURE_PACKAGES: Readonly<Record<string, readonly string[]>> = {
  'src/core/raft/': [],
  'src/core/registry/': ['protobufjs/minimal.js'],
};

export const PURE_FOLDERS = Object.keys(PURE_PACKAGES);

/** Impure globals, banned both as values and as types. */
const IMPURE_NAMES = new Set([
  'Date',
  'performance',
  'Promise',
  'console',
  'process',
  'globalThis',
  'global',
  'crypto',
  'fetch',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'queueMicrotask',
  'AbortSignal',
  'AbortController',
  'EventTarget',
  'Intl',
]);

/** Methods whose result depends on the locale or on randomness. */
const IMPURE_MEMBERS = new Set(['Math.random', 'localeCompare', 'toLocaleString']);

export function checkPurity(files: readonly SourceFile[]): readonly Finding[] {
  return files.flatMap((file) => {
    const folder = PURE_FOLDERS.find((prefix) => file.path.startsWith(prefix));
    return folder === undefined ? [] : [...impureImports(file, folder), ...impureSyntax(file)];
  });
}

function impureImports(file: SourceFile, folder: string): readonly Finding[] {
  const packages = PURE_PACKAGES[folder] ?? [];
  return file.imports
    .filter(({ specifier }) => !specifier.startsWith('.') && !packages.includes(specifier))
    .map(({ specifier, line }) => finding(file, line, `imports ${specifier}`));
}

function impureSyntax(file: SourceFile): readonly Finding[] {
  const found: Finding[] = [];
  walk(file.program, (node, parent, field) => {
    const problem = impurityOf(node, parent, field);
    if (problem !== undefined) found.push(finding(file, file.lineOf(node.start), problem));
  });
  return found;
}

function impurityOf(
  node: SyntaxNode,
  parent: SyntaxNode | undefined,
  field: string,
): string | undefined {
  if (node['async'] === true) return 'is asynchronous';
  if (node.type === 'AwaitExpression') return 'awaits';
  if (node.type === 'ForOfStatement' && node['await'] === true) return 'awaits';
  if (node.type === 'MemberExpression') return impureMember(node);
  if (node.type !== 'Identifier' || !IMPURE_NAMES.has(String(node['name']))) return undefined;
  // `x.process` and `{ process: … }` are property names, not the global.
  const isOwnName = (field === 'property' || field === 'key') && parent?.['computed'] !== true;
  return isOwnName ? undefined : `uses ${String(node['name'])}`;
}

function impureMember(node: SyntaxNode): string | undefined {
  const member = nameOf(node['property']);
  const qualified = `${nameOf(node['object'])}.${member}`;
  const impure = IMPURE_MEMBERS.has(member) || IMPURE_MEMBERS.has(qualified);
  return impure ? `uses ${IMPURE_MEMBERS.has(member) ? member : qualified}` : undefined;
}

const nameOf = (value: unknown): string => String((value as SyntaxNode)['name']);

function finding(file: SourceFile, line: number, problem: string): Finding {
  return { rule: 'purity', path: file.path, line, problem };
}
