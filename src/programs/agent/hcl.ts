// Parses Consul's configuration files. They are HCL 1, and the maintained parser reads HCL 2, so each
// file is first rewritten as one HCL 2 object, with the same line numbers
// (docs/design/integrations.md).
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import {
  isRawMap,
  parseRawJson,
  type RawMap,
  type RawValue,
} from '../../shared/input/raw-value.ts';
import { hclTokens, type Token } from './hcl-tokens.ts';

/** Noncharacters. One precedes the position of a string's token, and one the label of a block. */
const [STRING, LABEL] = ['\ufdd0', '\ufdd1'];
const POSITION_DIGITS = 8;

const isName = (token: Token | undefined): boolean =>
  token?.value !== undefined || /^[\p{L}\p{N}_]/u.test(token?.text ?? '');

/** The number of labels if a block starts at `at`, as in `sink "file" {`; otherwise 0. */
function labelCount(tokens: readonly Token[], at: number): number {
  let end = at + 1;
  while (tokens[end]?.value !== undefined && tokens[end]?.lineEnds === 0) end++;
  return tokens[end]?.text === '{' ? end - at - 1 : 0;
}

/**
 * Prefixes each key with its position, because keys may repeat and the parser sorts them. The parser
 * sees only the position of a string, because it would give the text another meaning.
 */
function asObject(tokens: readonly Token[]): string {
  const masked = tokens.map(({ text, value }, at) => (value === undefined ? text : STRING + at));
  let [body, lineEnds, labels] = ['', '', 0];
  for (const [at, token] of tokens.entries()) {
    if (labels-- > 0) continue;
    const { text, value } = token;
    const previous = tokens[at - 1]?.text ?? '{';
    const mayBeKey = previous !== '=' && isName(token);
    labels = mayBeKey ? labelCount(tokens, at) : 0;
    const next = tokens[at + labels + 1]?.text;
    const isKey = mayBeKey && (next === '=' || next === '{');
    lineEnds += '\n'.repeat(token.lineEnds);
    // In HCL 2, a value must begin on the line of its key, so these line ends are postponed.
    if (previous !== '=' && !['=', '{', ','].includes(text)) {
      body += lineEnds || (isKey && previous !== '{' && previous !== ',' ? ',' : ' ');
      lineEnds = '';
    }
    const path = masked.slice(at, at + labels + 1).join(LABEL);
    if (isKey) body += `"${String(at).padStart(POSITION_DIGITS, '0')}${path}"`;
    else body += value === undefined ? text : `"${path}"`;
    if (isKey && next === '{') body += '=';
  }
  return `file = {${body}\n}\n`;
}

/** Undoes `asObject`. Of a repeated key, the last scalar applies, and lists and blocks add up. */
function restore(value: RawValue, tokens: readonly Token[]): RawValue {
  const unmask = (text: string): string =>
    text.replaceAll(/\ufdd0(\d+)/g, (_, at: string) => tokens[Number(at)]?.value ?? '');
  if (value === null) return null;
  if (typeof value === 'string') {
    if (!value.startsWith('${')) return unmask(value);
    throw new Error(`${unmask(value.slice(2, -1))} is not a value: put it in double quotes`);
  }
  if (!isRawMap(value)) return value.map((item) => restore(item, tokens));
  const fields = new Map<string, RawValue>();
  for (const [prefixed, item] of Object.entries(value)) {
    if (!/^\d{8}/.test(prefixed))
      throw new Error(`${unmask(prefixed)} is followed by a colon: use =`);
    const [key = '', ...labels] = prefixed.slice(POSITION_DIGITS).split(LABEL).map(unmask);
    const own = labels.reduceRight<RawValue>(
      (inner, label) => ({ [label]: inner }),
      restore(item, tokens),
    );
    const earlier = fields.get(key);
    const replaces =
      earlier === undefined || [earlier, own].every((one) => typeof one === 'string');
    fields.set(key, replaces ? own : [earlier, own].flat());
  }
  return Object.fromEntries(fields);
}

/** Runs in a child process, because the parser's WebAssembly memory cannot be released. */
const PARSE_ALL = `
  const { parse } = require(process.argv[1]);
  require('node:stream/consumers').json(process.stdin).then(async (texts) => {
    const results = [];
    for (const text of texts) results.push(await parse('', text).catch((error) => error.message));
    process.stdout.write(JSON.stringify(results), () => process.exit());
  });`;
const TIMEOUT_MS = 60_000;
const MAX_OUTPUT_BYTES = 64 << 20;

/** Returns a function for each text, which returns its content or throws its syntax error. */
export async function parseHcl(texts: readonly string[]): Promise<readonly (() => RawValue)[]> {
  if (texts.length === 0) return [];
  const tokens = texts.map(hclTokens);
  const require = createRequire(import.meta.url);
  const args = ['-e', PARSE_ALL, require.resolve('@cdktn/hcl2json')];
  const limits = { timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES };
  const run = promisify(execFile)(process.execPath, args, limits);
  run.child.stdin?.on('error', () => undefined).end(JSON.stringify(tokens.map(asObject)));
  const results = parseRawJson((await run).stdout) as readonly (RawMap | string)[];
  return results.map((result, at) => () => {
    if (isRawMap(result)) return restore(result['file'] ?? null, tokens[at] ?? []);
    const [, reported = 0, problem] = /:(\d+),[\d,-]+: ([^;]+)/.exec(result) ?? [];
    // The parser finds an unclosed block only in the lines that `asObject` appends.
    const line = Math.min(Number(reported), (texts[at] ?? '').trimEnd().split(/\r\n?|\n/).length);
    throw new Error(`invalid HCL${line ? ` in line ${line}` : ''}: ${problem ?? result}`);
  });
}
