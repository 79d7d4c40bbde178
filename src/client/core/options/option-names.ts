// Reports unknown options, which TypeScript finds but JavaScript would ignore silently.
import { isTypoOf, nearestWord } from '../../../shared/text/nearest-word.ts';
import { printable } from '../../../shared/text/printable.ts';

type Known<T> = Readonly<Record<keyof T, true>>;

/** The maximum number of distinct warnings. Each is emitted once. */
const MAX_WARNINGS = 100;
const warned = new Set<string>();

/** Throws a TypeError for a misspelled option, and warns of any other unknown one. */
export function checkOptions<T extends object>(given: T, known: Known<T>): void {
  for (const name of Object.keys(given)) {
    if (Object.hasOwn(known, name)) continue;
    const suggestion = nearestWord(name, Object.keys(known));
    if (suggestion === undefined || Object.hasOwn(given, suggestion)) continue;
    // A settings object may have fields such as PORT.
    if (!isTypoOf(name, suggestion)) continue;
    throw new TypeError(`${name}: unknown option: did you mean ${suggestion}?`);
  }
  warnUnknownOptions(given, known);
}

/** Only warns: applications may pass a settings object that has further fields. */
function warnUnknownOptions<T extends object>(given: T, known: Known<T>): void {
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined || Object.hasOwn(known, name)) continue;
    const names = Object.keys(known).join(', ');
    warnIgnoredOption(`unknown option "${name}" is ignored; valid options are ${names}`);
  }
}

/** Emits a process warning about an option that has no effect, once for each message. */
function warnIgnoredOption(message: string): void {
  if (warned.has(message) || warned.size >= MAX_WARNINGS) return;
  warned.add(message);
  process.emitWarning(`rollcall: ${printable(message)}`, { code: 'ROLLCALL_IGNORED_OPTION' });
}
