// Parses a file that names instances: a list of ids, a table with an id column, or any file of
// instance definitions.
import { unquote } from '../text/unquote.ts';
import { readName } from '../model/values/fields.ts';
import { isConsulFile } from './foreign-format.ts';
import { InputError } from '../model/values/input-error.ts';
import { extractInstances, type InstanceDefinition, readInstance } from './instance-definition.ts';
import { protoName } from './named-fields.ts';
import { isRawMap, parseRawDocuments, type RawMap, type RawValue } from './raw-value.ts';

/** An instance's id, or a definition, which may lack one. */
export type InstanceReference =
  { readonly namespace: string; readonly instance_id: string } | InstanceDefinition;

/** The start of a line of YAML or JSON, other than a scalar. */
const STRUCTURED = /^\s*(?:[[{]|-\s|---|[^\s#]+:(?:\s|$))/m;
const ID_FIELDS = new Set(['id', 'instance_id']);

/** A YAML syntax tree takes more than 1 KB for each line, or each item within a line. */
const MAX_YAML_ITEMS = 100_000;

function checkYamlSize(text: string): void {
  const beyondLimit = text.matchAll(/[\n,]/g).drop(MAX_YAML_ITEMS).next();
  if (beyondLimit.done === true) return;
  throw new InputError(
    '',
    `has more than ${MAX_YAML_ITEMS} lines or items of YAML: split it, or use one JSON document or one id on each line`,
  );
}

/** Throws InputError, or an Error with the position if the text is invalid YAML or JSON. */
export function readInstanceReferences(
  text: string,
  readConsulFile: (file: RawMap) => readonly InstanceDefinition[],
): readonly InstanceReference[] {
  if (!STRUCTURED.test(text)) return readLines(text);
  // A sequence of JSON objects, as jq prints it, becomes YAML documents.
  const separated = text.replaceAll(/(?<=\}\r?\n)(?=\{)/g, '---\n');
  const documents = parseRawDocuments(separated, undefined, checkYamlSize);
  return documents.flatMap((document): readonly InstanceReference[] =>
    isConsulFile(document) && (document['instances'] ?? document['instance']) === undefined
      ? readConsulFile(document)
      : extractInstances(document).map((item, at) => readItem(`instances[${at}]`, item)),
  );
}

/** Splits `NAMESPACE/ID`. An id contains no slash. */
export function parseReference(text: string): InstanceReference {
  const [, namespace = '', id = text] = /^([^/]+)\/([^/]+)$/.exec(text) ?? [];
  return { namespace, instance_id: id };
}

function readItem(path: string, item: RawValue): InstanceReference {
  if (typeof item === 'string') return parseReference(readName(path, item));
  if (!isRawMap(item)) return readInstance(path, item);
  const fields = new Map(Object.entries(item).map(([key, value]) => [protoName(key), value]));
  const id = fields.get('instance_id') ?? fields.get('id');
  // Any other field may be a misspelled namespace, which the parser of definitions reports.
  const namesOnly = [...fields.keys()].every(
    (key) => ID_FIELDS.has(key) || key === 'namespace' || key === 'service_name',
  );
  if (id === undefined || !namesOnly) return readInstance(path, item);
  return {
    namespace: readName(`${path}.namespace`, fields.get('namespace') ?? ''),
    instance_id: readName(`${path}.instance_id`, id),
  };
}

interface Line {
  readonly label: string;
  readonly cells: readonly string[];
}

function readLines(text: string): readonly InstanceReference[] {
  const contents = text.split(/\r\n?|\n/).map((line) => line.replace(/(?:^|\s)#.*/, '').trimEnd());
  const first = contents.find((line) => line !== '') ?? '';
  // The first line decides, because the cells of an aligned table may contain commas.
  const separator = /[,;\t]/.exec(first.replace(/,$/, '').trim())?.[0];
  const lines = contents.flatMap((line, at): Line | [] => {
    const bare = line.replace(/,$/, '');
    const cells = separator === undefined ? bare.trim().split(/\s+/) : bare.split(separator);
    return line === '' ? [] : { label: `line ${at + 1}`, cells: cells.map(unquote) };
  });
  const headings = lines[0]?.cells.map((cell) => cell.toLowerCase().replace(' ', '_')) ?? [];
  if (headings.some((one) => ID_FIELDS.has(one))) return readTable(headings, lines.slice(1));
  return lines.flatMap(({ label, cells }) => {
    // In a table without headings, any word could be mistaken for an id.
    const isList = separator === ',' && lines.length === 1;
    if (cells.length === 1 || isList) return cells.map(parseReference);
    throw new InputError(label, 'has several words: put one id on each line');
  });
}

function readTable(headings: readonly string[], rows: readonly Line[]): InstanceReference[] {
  const idColumn = headings.findIndex((one) => ID_FIELDS.has(one));
  const namespaceColumn = headings.indexOf('namespace');
  return rows.map(({ label, cells }) => {
    const id = cells[idColumn] ?? '';
    if (id === '') throw new InputError(label, 'has no id');
    return { namespace: cells[namespaceColumn] ?? '', instance_id: id };
  });
}
