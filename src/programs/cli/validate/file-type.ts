// Recognizes which command a file is meant for, by its field names.
import { NestingError } from '../../../shared/input/nesting.ts';
import { fields } from '../../../shared/config/fields.ts';
import { countFirstInstances, MAX_FILE_INSTANCES } from '../../../shared/input/instance-count.ts';
import { INSTANCE_READERS } from '../../../shared/input/instance-definition.ts';
import { protoName } from '../../../shared/input/named-fields.ts';
import { isRawMap, parseRawDocuments, type RawValue } from '../../../shared/input/raw-value.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';

export const FILE_TYPES = ['instances', 'definitions', 'config'] as const;
export type FileType = (typeof FILE_TYPES)[number];

const FIELD_NAMES: Readonly<Record<FileType, readonly string[]>> = {
  instances: [
    ...Object.keys(INSTANCE_READERS),
    ...'instances instance services service check id address'.split(' '),
  ],
  definitions: `name namespace version status ports selector split failover min_healthy definitions
    definition kind api_version metadata spec items`.split(/\s+/),
  config: [...fields.map(({ key }) => key), 'limits'],
};

/** Returns undefined if no field name is known. Throws if the text is neither YAML nor JSON. */
export function detectFileType(text: string): FileType | undefined {
  if (countFirstInstances(text) > MAX_FILE_INSTANCES) return 'instances';
  let documents: readonly RawValue[];
  try {
    documents = parseRawDocuments(text);
  } catch (error) {
    if (error instanceof NestingError) throw error;
    // Only `define` reads JSON Lines, and recognizes templates.
    if (/\}\r?\n\{|\{\{/.test(text)) return 'definitions';
    throw error;
  }
  const names = new Set(
    documents.flat().flatMap((item) => (isRawMap(item) ? Object.keys(item).map(protoName) : [])),
  );
  const bestBy = (matches: (name: string, known: readonly string[]) => boolean) =>
    FILE_TYPES.map((type) => ({
      type,
      count: [...names].filter((name) => matches(name, FIELD_NAMES[type])).length,
    }))
      .filter(({ count }) => count > 0)
      .toSorted((one, other) => other.count - one.count)[0]?.type;
  return (
    bestBy((name, known) => known.includes(name)) ??
    bestBy((name, known) => nearestWord(name, known) !== undefined)
  );
}
