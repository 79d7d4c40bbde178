// Automated style rules: file size, naming, and banned language features.
import { type Finding, type SourceFile, type SyntaxNode, walk } from './source-tree.ts';

/** Lines that hold only a comment do not count. */
const MAX_LINES = 400;

/** Names that are too generic to describe their content. */
const VAGUE_WORDS = new Set(
  'util utils helper helpers common manager managers base misc'.split(' '),
);

const KEBAB_CASE = /^[a-z0-9]+(-[a-z0-9]+)*$/;

/** Only the I/O layers may use the event emitters of Node's streams. */
const EMITTER_FOLDERS = ['src/api/', 'src/core/transport/', 'src/client/adapters/'];

/**
 * The entry points of the program and the SDK. Only they read the environment, arguments, clock and
 * randomness, and inject them elsewhere.
 */
const ENTRY_POINTS = ['src/programs/cli/', 'src/client/core/process.ts'];
/** Reads the variables of OpenSSL and Node, which apply to a whole process. */
const TRUST_STORE = 'src/shared/net/tls/trust.ts';

/**
 * Modules that must use an injected Clock. The APIs and the client compute gRPC deadlines from the
 * wall clock.
 */
const CLOCKLESS_FOLDERS = ['src/core/node/', 'src/core/ports/'];

/** The path prefixes that these rules name. */
export const STYLE_RULE_PREFIXES = [...EMITTER_FOLDERS, ...ENTRY_POINTS, ...CLOCKLESS_FOLDERS];

export function checkStyle(files: readonly SourceFile[]): readonly Finding[] {
  return files.flatMap((file) => [
    ...checkSize(file),
    ...checkName(file),
    ...checkOpening(file),
    ...checkComments(file),
    ...checkEmitters(file),
    ...checkSyntax(file),
  ]);
}

function checkSize(file: SourceFile): readonly Finding[] {
  const lines = file.text
    .replace(/\n$/, '')
    .split('\n')
    .filter((line) => !/^\s*(?:\/\/|\/?\*)/.test(line)).length;
  return lines <= MAX_LINES
    ? []
    : [{ ...at(file, 'file size', MAX_LINES + 1), problem: `${lines} lines, limit ${MAX_LINES}` }];
}

function checkName(file: SourceFile): readonly Finding[] {
  return file.path
    .replace(/((\.thorough|\.isolated|\.campaign|\.small-heap)?\.test|\.e2e)?\.tsx?$/, '')
    .split('/')
    .flatMap((segment) => {
      if (!KEBAB_CASE.test(segment)) {
        return [{ ...at(file, 'names', 1), problem: `${segment} is not in kebab-case` }];
      }
      const word = segment.split('-').find((part) => VAGUE_WORDS.has(part));
      return word === undefined
        ? []
        : [{ ...at(file, 'names', 1), problem: `the word ${word} is too generic` }];
    });
}

function checkOpening(file: SourceFile): readonly Finding[] {
  const body = file.text.replace(/^#!.*\n/, '');
  return /^\/[/*]/.test(body)
    ? []
    : [{ ...at(file, 'opening comment', 1), problem: 'has no opening comment' }];
}

function checkComments(file: SourceFile): readonly Finding[] {
  return file.comments
    .filter(({ text }) => /\b(TODO|FIXME|XXX|HACK)\b/.test(text) && !/#\d+/.test(text))
    .map(({ line }) => ({ ...at(file, 'to-dos', line), problem: 'names no issue number' }));
}

function checkEmitters(file: SourceFile): readonly Finding[] {
  if (!file.path.startsWith('src/')) return [];
  if (EMITTER_FOLDERS.some((folder) => file.path.startsWith(folder))) return [];
  return file.imports
    .filter(({ specifier }) => specifier === 'node:events' || specifier === 'events')
    .map(({ line }) => ({ ...at(file, 'event emitters', line), problem: 'imports node:events' }));
}

function checkSyntax(file: SourceFile): readonly Finding[] {
  const found: Finding[] = [];
  walk(file.program, (node) => {
    const violation = checkLanguage(node) ?? checkGlobals(file.path, node);
    if (violation === undefined) return;
    found.push({
      ...at(file, violation.rule, file.lineOf(node.start)),
      problem: violation.problem,
    });
  });
  return found;
}

interface Violation {
  readonly rule: string;
  readonly problem: string;
}

function checkLanguage(node: SyntaxNode): Violation | undefined {
  const rule = 'language';
  if (node.type === 'ExportDefaultDeclaration') return { rule, problem: 'exports a default' };
  if (node.type === 'ExportSpecifier' && nameOf(node['exported']) === 'default') {
    return { rule, problem: 'exports a default' };
  }
  if (node.type === 'TSEnumDeclaration') return { rule, problem: 'declares an enum' };
  if (node.type === 'TSAnyKeyword') return { rule, problem: 'uses any' };
  if (node.type === 'TSNonNullExpression') return { rule, problem: 'asserts non-null with !' };
  return undefined;
}

function checkGlobals(path: string, node: SyntaxNode): Violation | undefined {
  if (!path.startsWith('src/') || path === TRUST_STORE) return undefined;
  if (ENTRY_POINTS.some((prefix) => path.startsWith(prefix))) return undefined;
  if (node.type !== 'MemberExpression') return undefined;
  const member = `${nameOf(node['object'])}.${nameOf(node['property'])}`;
  const reads = ['process.env', 'process.argv'];
  const clocks = ['Date.now', 'performance.now', 'Math.random'];
  const clockless = CLOCKLESS_FOLDERS.some((folder) => path.startsWith(folder));
  const banned = clockless ? [...reads, ...clocks] : reads;
  return banned.includes(member)
    ? {
        rule: 'composition root',
        problem: `reads ${member}, which only ${ENTRY_POINTS.join(' and ')} may`,
      }
    : undefined;
}

const nameOf = (value: unknown): string =>
  String((value as SyntaxNode)['name'] ?? (value as SyntaxNode)['value']);

function at(file: SourceFile, rule: string, line: number): Omit<Finding, 'problem'> {
  return { rule, path: file.path, line };
}
