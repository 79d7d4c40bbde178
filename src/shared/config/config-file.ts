// Reads a file of settings as a mapping, without interpreting its fields.
import { parseRawDocuments, type RawValue } from '../input/raw-value.ts';
import { messageOf } from '../lib/errors.ts';
import { ConfigError } from './config-error.ts';

const MAX_FILE_CHARACTERS = 65_536;

/** Throws ConfigError, whose message begins with `subject`. An empty file has no fields. */
export function parseFile(
  path: string,
  readFile: (path: string) => string,
  subject = `--config: ${path}`,
): Readonly<Record<string, unknown>> {
  let content: RawValue | undefined;
  try {
    const text = readFile(path);
    if (text.length > MAX_FILE_CHARACTERS)
      throw new Error(`it has ${text.length} characters, limit ${MAX_FILE_CHARACTERS}`);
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

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
