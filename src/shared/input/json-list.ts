// Large JSON batches: finds the elements of the list with a linear scan, so that each can be
// checked for size and parsed separately, with time slicing.
import type { Steps } from '../scheduling/time-slicing.ts';
import { InputError } from '../model/values/input-error.ts';
import { isRawMap, parseRawJson, type RawValue } from './raw-value.ts';

/**
 * Maximum length of the text that is parsed in one step: one instance, or all the JSON outside the
 * list.
 */
export const MAX_VALUE_CHARACTERS = 128 * 1024;
const SCAN_STEP_CHARACTERS = 32 * 1024;
/**
 * Converts characters to the cost that a step yields to the time slicer. One unit of cost is about
 * the work of visiting one record.
 */
const CHARACTERS_PER_COST = 32;
const LIST_KEY = /"instances"\s*:\s*\[/y;

/**
 * Parses `[…]` or `{"instances": […]}` like `parseRawJson`. Throws InputError if a size or
 * count limit is exceeded, and an Error with a one-line message for invalid JSON.
 */
export function* parseJsonList(
  text: string,
  maxElements: number,
  parse = parseRawJson,
): Steps<RawValue> {
  const bounds = yield* findElements(text, maxElements);
  const [open = text.length - 1] = bounds;
  const close = bounds.at(-1) ?? text.length;
  const envelope = text.slice(0, open + 1) + text.slice(close);
  checkSize('', envelope);
  const elements: RawValue[] = [];
  for (let index = 0; index + 1 < bounds.length; index++) {
    const start = (bounds[index] ?? 0) + 1;
    const element = text.slice(start, bounds[index + 1]);
    if (bounds.length === 2 && element.trim() === '') break;
    checkSize(`instances[${index}]`, element);
    elements.push(parse(element, (position) => start + position));
    yield Math.ceil(element.length / CHARACTERS_PER_COST);
  }
  const document = parse(envelope, (at) => (at > open ? at + close - open - 1 : at));
  if (bounds.length === 0) return document;
  if (!isRawMap(document)) return elements;
  return Object.assign(document, { instances: elements });
}

function checkSize(path: string, text: string): void {
  if (text.length <= MAX_VALUE_CHARACTERS) return;
  const what = path === '' ? 'has, outside a list of instances,' : 'has';
  const problem = `${what} ${text.length} characters, limit ${MAX_VALUE_CHARACTERS}`;
  throw new InputError(path, problem);
}

/** Offsets of the list's opening bracket, its commas and its end. Empty if there is no list. */
function* findElements(text: string, maxElements: number): Steps<readonly number[]> {
  const bounds: number[] = [];
  let isDone = false;
  let listDepth = text.trimStart().startsWith('[') ? 1 : -1;
  let depth = 0;
  let isInString = false;
  let isEscaped = false;
  for (let at = 0; at < text.length; at++) {
    if (at % SCAN_STEP_CHARACTERS === SCAN_STEP_CHARACTERS - 1) yield CHARACTERS_PER_COST;
    const character = text[at];
    if (isInString) {
      isInString = isEscaped || character !== '"';
      isEscaped = !isEscaped && character === '\\';
    } else if (character === '"') {
      isInString = true;
      LIST_KEY.lastIndex = at;
      if (depth !== 1 || listDepth === 1 || !LIST_KEY.test(text)) continue;
      if (isDone) throw new InputError('instances', 'is given twice: use one list');
      listDepth = 2;
    } else if (character === '[' || character === '{') {
      if (++depth === listDepth && !isDone) bounds.push(at);
    } else if (character === ']' || character === '}') {
      if (depth-- !== listDepth || isDone) continue;
      bounds.push(at);
      isDone = true;
    } else if (character === ',' && depth === listDepth && !isDone) {
      bounds.push(at);
    }
  }
  if (bounds.length > 0 && !isDone) bounds.push(text.length);
  if (bounds.length - 1 <= maxElements) return bounds;
  throw new InputError('instances', `${bounds.length - 1} instances, limit ${maxElements}`);
}
