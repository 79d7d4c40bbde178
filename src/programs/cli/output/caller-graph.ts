// The graph of lookups in Graphviz's DOT language.
import { printable } from '../../../shared/text/printable.ts';
import type { Caller__Output as Caller } from '../../../shared/schema/gen/rollcall/v1/Caller.ts';

/** Graphviz interprets backslashes and HTML entities in a label. */
const quoted = (text: string): string =>
  `"${printable(text)
    .replaceAll(/[\ufffe\uffff]/g, '\ufffd')
    .replaceAll(/["\\]/g, String.raw`\$&`)
    .replaceAll('&', '&amp;')}"`;

const qualified = (namespace: string, name: string): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;

/** A client of all services has no edge. The edge of a guessed name is dashed. */
export function callerGraph(callers: readonly Caller[], notes: readonly string[]): string {
  const rows = callers.filter(({ service_name: name }) => name !== '*');
  const services = new Set(rows.map((row) => qualified(row.namespace, row.service_name)));
  const ids = new Map<string, string>();
  const idOf = (label: string): string => ids.getOrInsertComputed(label, () => `n${ids.size}`);
  const isGuessed = new Map<string, boolean>();
  for (const row of rows) {
    const name = row.declared_name || row.guessed_name || row.principal || row.address;
    // A name has no namespace, so it stands for the service of that name next to its target.
    const neighbour = qualified(row.namespace, name);
    const from = idOf(services.has(neighbour) ? neighbour : name);
    const edge = `${from} -> ${idOf(qualified(row.namespace, row.service_name))}`;
    isGuessed.set(edge, isGuessed.get(edge) !== false && row.guessed_name !== '');
  }
  const statements = [
    'rankdir=LR',
    `label=${notes.map(quoted).join(String.raw` + "\n" + `)}`,
    ...Array.from(ids, ([label, id]) => `${id} [label=${quoted(label)}]`),
    ...Array.from(isGuessed, ([edge, isDashed]) => (isDashed ? `${edge} [style=dashed]` : edge)),
  ];
  return ['digraph callers {', ...statements.map((one) => `  ${one};`), '}'].join('\n');
}
