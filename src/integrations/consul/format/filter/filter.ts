// Type-checks a filter against the shape of a response's items, and evaluates it in time slices.
import type { Slicer, Steps } from '../../../../shared/scheduling/time-slicing.ts';
import { compilePattern, MAX_PATTERNS, type Pattern } from './pattern.ts';
import type { Shape } from './shapes.ts';
import { type Comparison, type Expression, FilterError, parseFilter } from './syntax.ts';

/** Work is counted in characters and list items examined, times the size of any pattern. */
const STEP_WORK = 16_384;
const WORK_PER_RECORD = 64;
/** The limit for one value, which is matched without interruption. */
const MAX_MATCH_WORK = 300_000;
/** The limit for one request. */
const MAX_TOTAL_WORK = 500_000_000;

/** Tests one item. Throws FilterError if a work limit is exceeded. */
export type ItemTest = (item: unknown) => Steps<boolean>;

/** Starts an evaluation. All items tested with the result share one work limit. */
export type Filter = () => ItemTest;

interface Meter {
  total: number;
  sinceYield: number;
}

type Evaluator = (item: unknown, meter: Meter) => Steps<boolean>;

/** Rejects with FilterError. With a slicer, each pattern is compiled as a step of its own. */
export async function compileFilter(
  source: string,
  shape: Shape,
  slicer?: Slicer,
): Promise<Filter> {
  const expression = parseFilter(source);
  const sources = new Set(patternSources(expression));
  if (sources.size > MAX_PATTERNS) {
    throw new FilterError(`has too many patterns, limit ${MAX_PATTERNS}`);
  }
  const patterns = new Map<string, Pattern>();
  for (const text of sources) patterns.set(text, await compilePattern(text, slicer));
  const evaluate = evaluator(expression, shape, patterns);
  return () => {
    const meter = { total: 0, sinceYield: 0 };
    return (item) => evaluate(item, meter);
  };
}

function patternSources(expression: Expression): readonly string[] {
  if (expression.kind === 'not') return patternSources(expression.operand);
  if (expression.kind !== 'comparison') return expression.operands.flatMap(patternSources);
  return expression.operator === 'matches' ? [expression.value] : [];
}

type Patterns = ReadonlyMap<string, Pattern>;

function evaluator(expression: Expression, shape: Shape, patterns: Patterns): Evaluator {
  if (expression.kind === 'comparison') return comparisonEvaluator(expression, shape, patterns);
  if (expression.kind === 'not') {
    const operand = evaluator(expression.operand, shape, patterns);
    return function* (item, meter) {
      return !(yield* operand(item, meter));
    };
  }
  const operands = expression.operands.map((one) => evaluator(one, shape, patterns));
  const decisive = expression.kind === 'or';
  return function* (item, meter) {
    for (const operand of operands) if ((yield* operand(item, meter)) === decisive) return decisive;
    return !decisive;
  };
}

function comparisonEvaluator(comparison: Comparison, root: Shape, patterns: Patterns): Evaluator {
  const { shape, select } = resolve(comparison.selector, root);
  const pattern = comparison.operator === 'matches' ? patterns.get(comparison.value) : undefined;
  const holds = predicate(comparison, shape, pattern);
  // A missing map key is empty, and equals, contains and matches nothing.
  const holdsIfMissing = comparison.operator === 'is empty';
  return function* (item, meter) {
    // A selector that passes through a list matches if any item of the list does.
    for (const value of select(item)) {
      const length = typeof value === 'string' || Array.isArray(value) ? value.length : 0;
      const work = (length + 1) * (pattern?.size ?? 1);
      meter.total += work;
      meter.sinceYield += work + WORK_PER_RECORD / 4;
      if ((pattern !== undefined && work > MAX_MATCH_WORK) || meter.total > MAX_TOTAL_WORK) {
        throw new FilterError('is too expensive to evaluate: use fewer or smaller patterns');
      }
      if (meter.sinceYield >= STEP_WORK) {
        yield Math.ceil(meter.sinceYield / WORK_PER_RECORD);
        meter.sinceYield = 0;
      }
      if ((value === undefined ? holdsIfMissing : holds(value)) !== comparison.isNegated)
        return true;
    }
    return false;
  };
}

const ZERO_VALUES = { string: '', integer: 0, boolean: false, list: [], map: {}, object: {} };

const member = (value: unknown, key: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, key)
    ? (value as Readonly<Record<string, unknown>>)[key]
    : undefined;

/** `select` returns the selected values. Undefined stands for a key that a map does not have. */
function resolve(
  selector: readonly string[],
  root: Shape,
): { readonly shape: Shape; readonly select: (item: unknown) => readonly unknown[] } {
  let shape = root;
  const moves: ((values: readonly unknown[]) => readonly unknown[])[] = [];
  for (const [position, key] of selector.entries()) {
    if (shape.kind === 'list') {
      shape = shape.item;
      moves.push((values) => values.flat());
    }
    const isField = shape.kind === 'object';
    const next = childOf(shape, key);
    if (next === undefined) {
      throw new FilterError(`Selector "${selector.slice(0, position + 1).join('.')}" is not valid`);
    }
    const zero = isField ? ZERO_VALUES[next.kind] : undefined;
    moves.push((values) => values.map((value) => value && (member(value, key) ?? zero)));
    shape = next;
  }
  return {
    shape,
    select: (item) => moves.reduce<readonly unknown[]>((all, move) => move(all), [item]),
  };
}

function childOf(shape: Shape, key: string): Shape | undefined {
  if (shape.kind === 'object') return shape.fields.get(key);
  return shape.kind === 'map' ? shape.item : undefined;
}

function predicate(
  { selector, operator, value: text }: Comparison,
  shape: Shape,
  pattern: Pattern | undefined,
): (value: unknown) => boolean {
  const { kind } = shape;
  if (operator === '==' && (kind === 'string' || kind === 'integer' || kind === 'boolean')) {
    const expected = kind === 'string' ? text : coerce(text, kind);
    if (expected !== undefined) return (value) => value === expected;
    throw new FilterError(`${selector.join('.')} must be compared with a value of type ${kind}`);
  }
  if (pattern !== undefined && kind === 'string') return (value) => pattern.test(value as string);
  if (operator === 'contains') {
    if (kind === 'map') return (value) => member(value, text) !== undefined;
    const isSearchable = kind === 'string' || (kind === 'list' && shape.item.kind === 'string');
    if (isSearchable) return (value) => (value as string | readonly string[]).includes(text);
  }
  if (operator === 'is empty') {
    if (kind === 'map') return (value) => Object.keys(value as object).length === 0;
    if (kind === 'list' || kind === 'string') return (value) => (value as string).length === 0;
  }
  throw new FilterError(
    `"${operator}" cannot be applied to ${selector.join('.')}, of type ${kind}`,
  );
}

function coerce(text: string, kind: 'integer' | 'boolean'): number | boolean | undefined {
  if (kind === 'integer') return /^(?:[+-]?\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : undefined;
  if (/^(?:1|t|T|true|TRUE|True)$/.test(text)) return true;
  return /^(?:0|f|F|false|FALSE|False)$/.test(text) ? false : undefined;
}
