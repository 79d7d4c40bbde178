// The tokens of HCL 1, with the values of its literals. They differ from those of HCL 2: strings have
// Go's escapes, `${…}` is kept as it is written, and integers may be hexadecimal or octal.

export interface Token {
  /** An integer is in decimal. */
  readonly text: string;
  /** The value of a valid string or heredoc. */
  readonly value: string | undefined;
  /** The number of line ends since the start of the previous token. */
  readonly lineEnds: number;
}

const MAX_BRACE_DEPTH = 16;
const braces = (depth: number): string =>
  String.raw`\{(?:[^{}]${depth > 1 ? `|${braces(depth - 1)}` : ''})*\}`;

const COMMENT = String.raw`#.*|//.*|/\*[^]*?\*/`;
const HEREDOC = String.raw`<<-?(?<marker>\w+)\n(?<lines>(?:.*\n)*?)(?<indent>[ \t]*)\k<marker>$`;
/** May contain quotes and line ends. */
const INTERPOLATION = String.raw`\$${braces(MAX_BRACE_DEPTH)}`;
const STRING = String.raw`"(?:${INTERPOLATION}|(?!\$\{)[^"\\\n]|\\.)*"`;
/** Has an unclosed `${`, which only Consul rejects. */
const PLAIN_STRING = String.raw`"(?:[^"\\\n]|\\.)*"`;
const WORD = String.raw`-?[\d.]+[eE]\+\d+|[\p{L}\p{N}_.-]+`;
const TOKEN = new RegExp(
  String.raw`(?<comment>${COMMENT})|${HEREDOC}|(?<quoted>${STRING}|${PLAIN_STRING})|${WORD}|\S`,
  'gmu',
);
const STRING_PART = new RegExp(
  String.raw`${INTERPOLATION}|\\(?:x[\da-fA-F]{2}|[0-3][0-7]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|.)|[^\\$]+|\$`,
  'g',
);
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '"': '"',
  '\\': '\\',
};
const MAX_CODE_POINT = 0x10_ff_ff;

/** `\x` and octal escapes are bytes of UTF-8. Returns undefined for an invalid escape. */
function bytesOf(part: string): Buffer | undefined {
  if (!part.startsWith('\\')) return Buffer.from(part);
  const [kind, digits] = [part.charAt(1), part.slice(2)];
  if (digits === '') return kind in ESCAPES ? Buffer.from(ESCAPES[kind] ?? '') : undefined;
  if (/\d/.test(kind)) return Buffer.of(Number.parseInt(kind + digits, 8));
  const code = Number.parseInt(digits, 16);
  if (kind === 'x') return Buffer.of(code);
  return code > MAX_CODE_POINT ? undefined : Buffer.from(String.fromCodePoint(code));
}

function stringValue(quoted: string): string | undefined {
  const parts = (quoted.slice(1, -1).match(STRING_PART) ?? []).map(bytesOf);
  return parts.every((part) => part !== undefined) ? Buffer.concat(parts).toString() : undefined;
}

/** `<<-` removes the indentation of the closing marker, provided that every line has it. */
function heredocValue(text: string, lines: string, indent: string): string {
  if (!text.startsWith('<<-')) return lines + indent;
  const each = lines.match(/[^\n]*\n/g) ?? [];
  if (!each.every((line) => line.startsWith(indent))) return lines;
  return each.map((line) => line.slice(indent.length)).join('');
}

function inDecimal(text: string): string {
  const [, sign, digits] = /^(-?)0(x[\da-f]+|[0-7]+)$/i.exec(text) ?? [];
  return digits === undefined ? text : `${sign}${BigInt(`0${digits.replace(/^\d/, 'o$&')}`)}`;
}

/** Omits comments. */
export function hclTokens(source: string): readonly Token[] {
  const code = source.replaceAll(/\r\n?/g, '\n');
  const tokens: Token[] = [];
  let start = 0;
  for (const { 0: text, index, groups = {} } of code.matchAll(TOKEN)) {
    const { comment, quoted, lines, indent = '' } = groups;
    if (comment !== undefined) continue;
    const heredoc = lines === undefined ? undefined : heredocValue(text, lines, indent);
    const value = quoted === undefined ? heredoc : stringValue(quoted);
    const lineEnds = code.slice(start, index).split('\n').length - 1;
    tokens.push({ text: inDecimal(text), value, lineEnds });
    start = index;
  }
  return tokens;
}
