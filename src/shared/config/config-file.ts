// Reads a file of settings as a mapping, without interpreting its fields.
import { parseRawDocuments, type RawValue } from '../input/raw-value.ts';
import { messageOf } from '../lib/errors.ts';
import { ConfigError } from './config-error.ts';

/** Throws ConfigError, whose message begins with `subject`. An empty file has no fields. */
export function parseFile(
  path: string,
  readFile: (path: string) => string,
  subject = `--config: ${path}`,
): Readonly<Record<string, unknown>> {
  let content: RawValue | undefined;
  try {
    const text = readFile(path);
    const excess = sizeProblem(text);
    if (excess !== undefined) throw new Error(excess);
    // Values stay strings, as in flags and variables, so that `1` is a valid node id.
    const documents = parseRawDocuments(text);
    if (documents.length > 1) throw new Error('it contains several documents');
    [content] = documents;
  } catch (error) {
    const [firstLine = ''] = messageOf(error).split('\n');
    throw new ConfigError(`${subject} cannot be read: ${firstLine}`);
  }
  if (content === null || content === undefined) return {};
  if (!isRecord(content)) throw new ConfigError(`${subject} is not a mapping of fields`);
  return content;
}

const MAX_FILE_CHARACTERS = 65_536;
const MAX_BRACKETS = 100;

/** Rejects oversized or deeply nested input, which could stall or crash the parser. */
function sizeProblem(text: string): string | undefined {
  if (text.length > MAX_FILE_CHARACTERS) {
    return `it has ${text.length} characters, limit ${MAX_FILE_CHARACTERS}`;
  }
  const brackets = text.match(/[[{]/g)?.length ?? 0;
  if (brackets > MAX_BRACKETS) return `it has ${brackets} brackets, limit ${MAX_BRACKETS}`;
  const nested = /^(?: {40}|(?:[ \t]*[-?:](?=[ \t]).?){4})/m.test(text);
  return nested ? 'it is nested too deeply' : undefined;
}

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
