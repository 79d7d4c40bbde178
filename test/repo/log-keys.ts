// Finds the fields of log events. pino does not merge keys: a field named like one of its own
// appears twice in the JSON line, and log collectors keep only one of them.
import { type SourceFile, type SyntaxNode, walk } from './source-tree.ts';

/**
 * Includes the binding of componentLogger. `pid` and `hostname` are allowed: the logger has no
 * base.
 */
export const RESERVED_KEYS = new Set(['level', 'time', 'msg', 'component']);
const LOG_CALL = /\b(?:trace|debug|info|warn|error|fatal|child)$/;
/** These files use their own log format or define the reserved keys. */
export const OTHER_WRITERS = [
  'src/client/',
  'src/programs/cli/proxy/',
  'src/shared/telemetry/logger.ts',
];

const childrenOf = (node: SyntaxNode, field: string): readonly SyntaxNode[] =>
  [node[field] ?? []].flat() as SyntaxNode[];

/** The keys of an object literal, including those of literals that are spread into it. */
function keysOf(node: SyntaxNode): readonly string[] {
  if (node.type === 'Property') {
    return childrenOf(node, 'key').map((key) => String(key['name'] ?? key['value']));
  }
  const fields = ['properties', 'argument', 'expression', 'consequent', 'alternate', 'right'];
  return fields.flatMap((field) => childrenOf(node, field)).flatMap(keysOf);
}

/**
 * The fields of each log event: arguments of log calls, and literals named `fields` or with an
 * event.
 */
function eventsIn(file: SourceFile): readonly { where: string; keys: readonly string[] }[] {
  const events: { where: string; keys: readonly string[] }[] = [];
  walk(file.program, (node, parent, field) => {
    if (node.type !== 'ObjectExpression') return;
    const keys = keysOf(node);
    const [callee] = parent && field === 'arguments' ? childrenOf(parent, 'callee') : [];
    const isLogged = callee && LOG_CALL.test(file.text.slice(callee.start, callee.end));
    const [name] = parent ? [...childrenOf(parent, 'id'), ...childrenOf(parent, 'key')] : [];
    if (isLogged || name?.['name'] === 'fields' || keys.includes('event')) {
      events.push({ where: `${file.path}:${file.lineOf(node.start)}`, keys });
    }
  });
  return events;
}

export const logEvents = (files: readonly SourceFile[]): ReturnType<typeof eventsIn> =>
  files
    .filter(({ path }) => path.startsWith('src/'))
    .filter(({ path }) => !OTHER_WRITERS.some((prefix) => path.startsWith(prefix)))
    .flatMap(eventsIn);
