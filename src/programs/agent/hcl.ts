// Parses Consul's configuration files. They are HCL 1, and the maintained parser reads HCL 2, so each
// file is first rewritten as one HCL 2 object, with the same line numbers (ADR 0074).
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import {
  isRawMap,
  parseRawJson,
  type RawMap,
  type RawValue,
} from '../../shared/input/raw-value.ts';

const COMMENT = String.raw`#.*|//.*|/\*[^]*?\*/`;
const HEREDOC = String.raw`<<-?(?<marker>\w+)\n(?:.*\n)*?[ \t]*\k<marker>$`;
const STRING = String.raw`"(?:[^"\\\n]|\\.)*"`;
const TOKEN = new RegExp(String.raw`${COMMENT}|${HEREDOC}|${STRING}|[\w.-]+|\S`, 'gm');
/** Noncharacters stand in for `$` and `%`, which begin templates only in HCL 2. */
const [DOLLAR, PERCENT] = ['\ufdd0', '\ufdd1'];
const POSITION_DIGITS = 8;

/** Prefixes each key with its position, because keys may repeat and the parser sorts them. */
function asObject(text: string): string {
  const code = text.replaceAll(/\r\n?/g, '\n').replaceAll('$', DOLLAR).replaceAll('%', PERCENT);
  const tokens = [...code.matchAll(TOKEN)].filter(([token]) => !/^(?:#|\/[/*])/.test(token));
  let [body, lineEnds, end] = ['', '', 0];
  for (const [at, { 0: token, index }] of tokens.entries()) {
    const [previous = '{', next] = [tokens[at - 1]?.[0], tokens[at + 1]?.[0]];
    lineEnds += code.slice(end, index).replaceAll(/[^\n]/g, '');
    end = index + token.length;
    // In HCL 2, a value must begin on the line of its key, so these line ends are postponed.
    if (previous === '=' || token === '=' || token === '{') {
      body += token;
      continue;
    }
    const isKey = /^[\w"]/.test(token) && (next === '=' || next === '{');
    const key = `${String(at).padStart(POSITION_DIGITS, '0')}${token.replaceAll(/^"|"$/g, '')}`;
    body += lineEnds || (isKey && previous !== '{' && previous !== ',' ? ',' : ' ');
    body += isKey ? `"${key}"${next === '{' ? '=' : ''}` : token;
    lineEnds = '';
  }
  return `file = {${body}\n}\n`;
}

const unmask = (text: string): string => text.replaceAll(DOLLAR, '$').replaceAll(PERCENT, '%');

/** Undoes `asObject`. The values of a repeated key become one list. */
function restore(value: RawValue): RawValue {
  if (value === null) return null;
  if (typeof value === 'string') {
    if (!value.startsWith('${')) return unmask(value);
    throw new Error(`${unmask(value.slice(2, -1))} is not a value: put it in double quotes`);
  }
  if (!isRawMap(value)) return value.map(restore);
  const fields = new Map<string, RawValue>();
  for (const [prefixed, item] of Object.entries(value)) {
    if (!/^\d{8}/.test(prefixed)) throw new Error(`${prefixed} is followed by a colon: use =`);
    const key = unmask(prefixed.slice(POSITION_DIGITS));
    const earlier = fields.get(key);
    fields.set(key, earlier === undefined ? restore(item) : [earlier, restore(item)].flat());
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
  const require = createRequire(import.meta.url);
  const args = ['-e', PARSE_ALL, require.resolve('@cdktn/hcl2json')];
  const limits = { timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES };
  const run = promisify(execFile)(process.execPath, args, limits);
  run.child.stdin?.on('error', () => undefined).end(JSON.stringify(texts.map(asObject)));
  const results = parseRawJson((await run).stdout) as readonly (RawMap | string)[];
  return results.map((result, at) => () => {
    if (isRawMap(result)) return restore(result['file'] ?? null);
    const [, reported = 0, problem] = /:(\d+),[\d,-]+: ([^;]+)/.exec(result) ?? [];
    // The parser finds an unclosed block only in the lines that `asObject` appends.
    const line = Math.min(Number(reported), (texts[at] ?? '').trimEnd().split(/\r\n?|\n/).length);
    throw new Error(`invalid HCL${line ? ` in line ${line}` : ''}: ${problem ?? result}`);
  });
}
