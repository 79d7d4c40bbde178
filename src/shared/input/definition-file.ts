// Parses the file of `rollcall define`: service definitions and Kubernetes manifests, as single
// documents, several documents, lists or API responses.
import { countFirstInstances, MAX_FILE_INSTANCES } from './instance-count.ts';
import { messageOf } from '../lib/errors.ts';
import type { Definition } from '../schema/gen/rollcall/v1/Definition.ts';
import { InputError } from '../model/values/input-error.ts';
import { listOf, readName } from '../model/values/fields.ts';
import { isRawMap, parseRawDocuments, type RawMap, type RawValue } from './raw-value.ts';
import { readDefinition, unwrapResponse } from './service-definition.ts';
import { readServiceManifest, type ServiceManifest } from './service-manifest.ts';

export type FileEntry = {
  /** Identifies the entry in messages, such as `Service payment`. */
  readonly label: string;
  /** '' if the entry has none. */
  readonly namespace: string;
  readonly name: string;
} & (
  | { readonly kind: 'definition'; readonly definition: Definition }
  | { readonly kind: 'manifest'; readonly manifest: ServiceManifest }
);

export interface DefinitionFile {
  readonly entries: readonly FileEntry[];
  /** What was skipped or ignored. */
  readonly warnings: readonly string[];
}

/** Throws InputError, or an Error with the position if the text is neither YAML nor JSON. */
export function readDefinitionFile(text: string): DefinitionFile {
  if (countFirstInstances(text) > MAX_FILE_INSTANCES)
    throw new InputError('', 'lists instances, not definitions: use rollcall register');
  try {
    // JSON Lines, as `define --json` prints them, become YAML documents.
    const documents = parseRawDocuments(text.replaceAll(/(?<=\}\r?\n)(?=\{)/g, '---\n'), isSkipped);
    return readItems(documents.flatMap(itemsOf));
  } catch (error) {
    // YAML reads `{{ .Values.name }}` as nested mappings, so its errors would be misleading.
    if (!text.split(/^---/m).some(isTemplate)) throw error;
    throw new InputError('', 'is a template: render it first, as with helm template');
  }
}

const isSkipped = (type: RawMap): boolean =>
  !['Service', 'List', 'ServiceList'].includes(kindOf(type));

/** Other kinds may contain templates as data, as Prometheus rules do. */
function isTemplate(document: string): boolean {
  const kind = /^kind: *["']?(\w+)/m.exec(document)?.[1];
  return (kind === undefined || !isSkipped({ kind })) && /^[^#"'\n]*\{\{/m.test(document);
}

/** Flattens lists and API responses. */
function itemsOf(document: RawValue): readonly RawValue[] {
  if (document === null) return [];
  if (!isRawMap(document)) return Array.isArray(document) ? document.flatMap(itemsOf) : [document];
  const { kind, items } = document;
  if (kind === 'List' || kind === 'ServiceList') {
    // The items of a ServiceList have no kind of their own.
    const withKind = (item: RawValue): RawValue =>
      kind === 'ServiceList' && isRawMap(item) ? { kind: 'Service', ...item } : item;
    return listOf((_path, item) => withKind(item))('items', items ?? []).flatMap(itemsOf);
  }
  if (kind !== undefined) return [document];
  const wrapped = unwrapResponse(document, 'definitions') ?? unwrapResponse(document, 'definition');
  return wrapped === undefined ? [document] : itemsOf(wrapped);
}

function readItems(items: readonly RawValue[]): DefinitionFile {
  const warnings: string[] = [];
  const otherKinds = new Map<string, number>();
  const entries = items.flatMap((item, at): FileEntry[] => {
    const label = labelOf(item, at);
    try {
      if (!isManifest(item)) return [definitionEntry(label, item)];
      const kind = kindOf(item);
      if (kind !== 'Service') {
        otherKinds.set(kind, (otherKinds.get(kind) ?? 0) + 1);
        return [];
      }
      const manifest = readServiceManifest(item, (line) => warnings.push(`${label}: ${line}`));
      if (manifest === undefined) return [];
      const { namespace, name } = manifest;
      return [{ kind: 'manifest', label, namespace, name, manifest }];
    } catch (error) {
      throw error instanceof InputError ? new InputError(label, messageOf(error)) : error;
    }
  });
  const skipped = [...otherKinds].map(([kind, count]) => (count > 1 ? `${kind} (${count})` : kind));
  if (skipped.length > 0) warnings.unshift(`skipped other kinds: ${skipped.join(', ')}`);
  return { entries, warnings };
}

const isManifest = (item: RawValue): item is RawMap =>
  isRawMap(item) && ['kind', 'apiVersion', 'spec'].some((key) => item[key] !== undefined);

/** Other API groups, such as Knative's, also have a kind named Service. */
function kindOf({ kind, apiVersion }: RawMap): string {
  const name = readName('kind', kind ?? '');
  if (name === '') throw new InputError('kind', 'is missing: use kind: Service');
  if (name.toLowerCase() !== 'service') return name;
  const group = readName('apiVersion', apiVersion ?? 'v1');
  return group === 'v1' ? 'Service' : `Service of ${group}`;
}

function labelOf(item: RawValue, at: number): string {
  const named = isManifest(item) ? item['metadata'] : item;
  const { name, namespace } = isRawMap(named) ? named : ({} as RawMap);
  if (typeof name !== 'string' || name === '') return `entry ${at + 1}`;
  const scope = typeof namespace === 'string' && namespace !== '' ? `${namespace}/` : '';
  return `${isManifest(item) ? 'Service' : 'definition'} ${scope}${name}`;
}

function definitionEntry(label: string, item: RawValue): FileEntry {
  if (typeof item === 'string') {
    throw new InputError('', 'is plain text: comments begin with #, and kubectl needs -o yaml');
  }
  const definition = readDefinition('', item);
  const { namespace = '', name = '' } = definition;
  if (name === '') throw new InputError('name', 'is missing: name the service');
  return { kind: 'definition', label, namespace, name, definition };
}
