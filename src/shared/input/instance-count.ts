// The limit on the instances of one file. A YAML syntax tree takes a hundred times the size of its
// text, so the start of a large file is counted before all of it is parsed.
import { InputError } from '../model/values/input-error.ts';
import { isRawMap, type RawValue } from './raw-value.ts';
import { parseYamlStart, YamlError } from './yaml-documents.ts';

export const MAX_FILE_INSTANCES = 1000;
const START_CHARACTERS = [128 * 1024, 1024 * 1024];

/** A lower bound: 0 for a file that is small, invalid or of another type. */
export function countFirstInstances(text: string): number {
  let count = 0;
  for (const length of START_CHARACTERS) {
    if (count > MAX_FILE_INSTANCES || text.length <= length) break;
    try {
      count = parseYamlStart(text.slice(0, length)).flatMap(itemsOf).filter(isInstance).length;
    } catch (error) {
      if (!(error instanceof YamlError)) throw error;
    }
  }
  return count;
}

/** Throws InputError if the start of the text alone has too many instances. */
export function checkFirstInstances(text: string, limit = MAX_FILE_INSTANCES): void {
  const count = countFirstInstances(text);
  if (count > limit)
    throw new InputError('', `contains at least ${count} instances, limit ${limit}`);
}

function itemsOf(document: RawValue): readonly RawValue[] {
  const list = isRawMap(document) ? (document['instances'] ?? document['services']) : document;
  return Array.isArray(list) ? list : [document];
}

/** No definition or manifest has one of these fields at its top level. */
const isInstance = (item: RawValue): boolean =>
  isRawMap(item) && Object.keys(item).some((key) => /^(?:host|address|port)$/i.test(key));
