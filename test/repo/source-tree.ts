// Reads and parses a source tree, so that the lint rules work on syntax rather than text. Each
// check takes a tree, so tests can inject violations into a temporary one.
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { parseSync } from 'oxc-parser';
import { partitionPoint } from '../support/partition-point.ts';

/** An ESTree node, typed loosely enough for a generic traversal. */
export interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [field: string]: unknown;
}

interface Comment {
  readonly text: string;
  readonly line: number;
}

interface Import {
  readonly specifier: string;
  readonly line: number;
}

export interface SourceFile {
  /** Relative to the root, with forward slashes. */
  readonly path: string;
  readonly text: string;
  readonly program: SyntaxNode;
  readonly comments: readonly Comment[];
  /** Static, dynamic, re-exported and type-only imports. All count as dependencies. */
  readonly imports: readonly Import[];
  lineOf(offset: number): number;
}

export interface Finding {
  readonly rule: string;
  readonly path: string;
  readonly line: number;
  readonly problem: string;
}

/** The source folders, excluding generated and built code. */
const CODE_FOLDERS = ['src', 'test', 'cluster'];
const GENERATED = ['src/shared/schema/gen/', 'node_modules/'];
/** The tool that reads such a file dictates its name and its default export. */
const TOOL_CONFIGURATION = /\.config\.ts$/;

/** Parses every .ts and .tsx file of the tree, sorted by path. Throws when one does not parse. */
export function readSourceTree(root: string): readonly SourceFile[] {
  return CODE_FOLDERS.flatMap((folder) => listFiles(join(root, folder)))
    .map((path) => relative(root, path).split(sep).join('/'))
    .filter((path) => /\.tsx?$/.test(path) && !GENERATED.some((prefix) => path.startsWith(prefix)))
    .filter((path) => !TOOL_CONFIGURATION.test(path))
    .toSorted()
    .map((path) => parseFile(path, readFileSync(join(root, path), 'utf8')));
}

function listFiles(folder: string): readonly string[] {
  try {
    return readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !entry.parentPath.includes('node_modules'))
      .map((entry) => join(entry.parentPath, entry.name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

function parseFile(path: string, text: string): SourceFile {
  const parsed = parseSync(path, text);
  const firstError = parsed.errors[0];
  if (firstError !== undefined) throw new Error(`${path}: ${firstError.message}`);
  const lineOf = lineFinder(text);
  const program = parsed.program as unknown as SyntaxNode;
  const statics = [
    ...parsed.module.staticImports.map((found) => found.moduleRequest),
    ...parsed.module.staticExports.flatMap((found) =>
      found.entries.flatMap((entry) => entry.moduleRequest ?? []),
    ),
  ].map((request) => ({ specifier: request.value, line: lineOf(request.start) }));
  return {
    path,
    text,
    program,
    comments: parsed.comments.map((comment) => ({
      text: comment.value,
      line: lineOf(comment.start),
    })),
    imports: [...statics, ...(/\bimport\s*\(/.test(text) ? inlineImports(program, lineOf) : [])],
    lineOf,
  };
}

/** Line numbers start at 1. */
function lineFinder(text: string): (offset: number) => number {
  const ends: number[] = [];
  for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', end + 1)) ends.push(end);
  return (offset) => partitionPoint(ends.length, (at) => (ends[at] ?? 0) < offset) + 1;
}

/** `import('x')` as an expression and as a type. */
function inlineImports(program: SyntaxNode, lineOf: (offset: number) => number): readonly Import[] {
  const found: Import[] = [];
  walk(program, (node) => {
    if (node.type !== 'ImportExpression' && node.type !== 'TSImportType') return;
    const source = node['source'];
    if (isSyntaxNode(source) && typeof source['value'] === 'string') {
      found.push({ specifier: source['value'], line: lineOf(source.start) });
    }
  });
  return found;
}

/**
 * Visits every node once, parents first, with the parent and the name of the field that holds the
 * node.
 */
export function walk(
  node: SyntaxNode,
  visit: (node: SyntaxNode, parent: SyntaxNode | undefined, field: string) => void,
): void {
  const descend = (current: SyntaxNode, parent: SyntaxNode | undefined, name: string): void => {
    visit(current, parent, name);
    for (const field in current) {
      const value = current[field];
      if (typeof value !== 'object' || value === null) continue;
      if (!Array.isArray(value)) {
        if (isSyntaxNode(value)) descend(value, current, field);
        continue;
      }
      for (const child of value) if (isSyntaxNode(child)) descend(child, current, field);
    }
  };
  descend(node, undefined, '');
}

function isSyntaxNode(value: unknown): value is SyntaxNode {
  return typeof value === 'object' && value !== null && 'type' in value && 'start' in value;
}

/** The prefixes that match no file. A rule with such a prefix would check nothing. */
export const unmatchedPrefixes = (
  files: readonly SourceFile[],
  prefixes: readonly string[],
): readonly string[] =>
  [...new Set(prefixes)].filter((prefix) => !files.some(({ path }) => path.startsWith(prefix)));

/** Formats a finding as one line. */
export function describeFinding(finding: Finding): string {
  return `${finding.path}:${finding.line}: ${finding.problem} (${finding.rule})`;
}
