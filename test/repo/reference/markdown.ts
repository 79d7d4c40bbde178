// The Markdown that the generated references share.

export type Row = readonly string[];

export const code = (text: string): string => `\`${text}\``;

/** Escapes Markdown syntax outside code spans. */
export const escape = (text: string): string =>
  text.replaceAll(/`[^`]*`|[*<]/g, (found) => (found.length === 1 ? `\\${found}` : found));

export function table(header: Row, rows: readonly Row[]): string {
  const line = (row: Row): string =>
    `| ${row.map((cell) => escape(cell).replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `${'|---'.repeat(header.length)}|`, ...rows.map(line)].join('\n');
}
