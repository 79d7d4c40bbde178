// Parses Consul's filter expressions, such as `"v2" in Service.Tags and Node.Meta["a-b"] != x`.
// The parser reads each token once, and limits the size and nesting of its input.

const MAX_FILTER_CHARACTERS = 4096;
const MAX_FILTER_DEPTH = 32;
const MAX_COMPARISONS = 64;

/** An invalid filter, or one that exceeds a limit. */
export class FilterError extends Error {
  override readonly name = 'FilterError';
}

export interface Comparison {
  readonly kind: 'comparison';
  readonly selector: readonly string[];
  readonly operator: '==' | 'contains' | 'is empty' | 'matches';
  /** Differs from `not` around the comparison if the selector passes through a list. */
  readonly isNegated: boolean;
  readonly value: string;
}

export type Expression =
  | Comparison
  | { readonly kind: 'not'; readonly operand: Expression }
  | { readonly kind: 'and' | 'or'; readonly operands: readonly Expression[] };

interface Token {
  readonly kind: 'word' | 'number' | 'string' | 'symbol' | 'end';
  readonly text: string;
  readonly offset: number;
}

const TOKEN = /([A-Za-z]\w*)|(-?\d+(?:\.\d+)?)|"((?:[^"\\]|\\.)*)"|`([^`]*)`|(==|!=|[.()[\]])/y;

function tokenize(source: string): Token[] {
  const tokens: Token[] = [];
  for (let offset = 0; offset < source.length;) {
    if (' \t\r\n'.includes(source.charAt(offset))) {
      offset++;
      continue;
    }
    TOKEN.lastIndex = offset;
    const [all, word, number, quoted, raw] = TOKEN.exec(source) ?? [];
    if (all === undefined) throw new FilterError(`invalid syntax at position ${offset + 1}`);
    const text = quoted === undefined ? raw : unescape(quoted, offset);
    const kind = word === undefined ? (number === undefined ? 'symbol' : 'number') : 'word';
    tokens.push(
      text === undefined ? { kind, text: all, offset } : { kind: 'string', text, offset },
    );
    offset += all.length;
  }
  return tokens;
}

const ESCAPE = /\\(?:x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|([0-3][0-7]{2})|(.))/g;
const CONTROLS = new Map(
  Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }),
);

/** Resolves the escape sequences of a Go string literal. */
const unescape = (text: string, offset: number): string =>
  text.replaceAll(ESCAPE, (_, ...[x, u, long, octal, other]: (string | undefined)[]) => {
    if (other === '"' || other === '\\') return other;
    const code = Number.parseInt(x ?? u ?? long ?? octal ?? '', octal === undefined ? 16 : 8);
    const character = code <= 0x10_ffff ? String.fromCodePoint(code) : CONTROLS.get(other ?? '');
    if (character !== undefined) return character;
    throw new FilterError(`invalid escape in the string at position ${offset + 1}: use backticks`);
  });

/** Throws FilterError. */
export function parseFilter(source: string): Expression {
  if (source.length > MAX_FILTER_CHARACTERS) {
    throw new FilterError(`has ${source.length} characters, limit ${MAX_FILTER_CHARACTERS}`);
  }
  return new Parser(source).parse();
}

/** An operand before its operator shows whether it is a selector or a value. */
interface Operand {
  readonly first: Token;
  readonly parts: readonly string[];
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #end: Token;
  #position = 0;
  #comparisons = 0;

  constructor(source: string) {
    this.#tokens = tokenize(source);
    this.#end = { kind: 'end', text: '', offset: source.length };
  }

  parse(): Expression {
    const expression = this.#disjunction(0);
    if (this.#next !== this.#end) throw this.#expected('and, or, or the end');
    return expression;
  }

  get #next(): Token {
    return this.#tokens[this.#position] ?? this.#end;
  }

  #accept(text: string): boolean {
    const isMatch = this.#next.kind !== 'string' && this.#next.text === text;
    if (isMatch) this.#position++;
    return isMatch;
  }

  #require(text: string): void {
    if (!this.#accept(text)) throw this.#expected(text);
  }

  #take(what: string, ...kinds: readonly Token['kind'][]): Token {
    const token = this.#next;
    if (!kinds.includes(token.kind)) throw this.#expected(what);
    this.#position++;
    return token;
  }

  #expected(what: string, { offset }: Token = this.#next): FilterError {
    return new FilterError(`invalid syntax at position ${offset + 1}: expected ${what}`);
  }

  #disjunction(depth: number): Expression {
    return this.#series('or', () => this.#series('and', () => this.#unary(depth)));
  }

  #series(kind: 'and' | 'or', operand: () => Expression): Expression {
    const first = operand();
    const operands = [first];
    while (this.#accept(kind)) operands.push(operand());
    return operands.length === 1 ? first : { kind, operands };
  }

  #unary(depth: number): Expression {
    if (depth > MAX_FILTER_DEPTH) {
      throw new FilterError(`is nested too deeply, limit ${MAX_FILTER_DEPTH}`);
    }
    if (this.#accept('not')) return { kind: 'not', operand: this.#unary(depth + 1) };
    if (!this.#accept('(')) return this.#comparison();
    const inner = this.#disjunction(depth + 1);
    this.#require(')');
    return inner;
  }

  #comparison(): Comparison {
    if (++this.#comparisons > MAX_COMPARISONS) {
      throw new FilterError(`has too many comparisons, limit ${MAX_COMPARISONS}`);
    }
    const left = this.#operand();
    if (this.#accept('==')) return this.#compare(left, '==', false, this.#operand());
    if (this.#accept('!=')) return this.#compare(left, '==', true, this.#operand());
    if (this.#accept('is')) {
      const isNegated = this.#accept('not');
      this.#require('empty');
      return this.#compare(left, 'is empty', isNegated);
    }
    const isNegated = this.#accept('not');
    if (this.#accept('in')) return this.#compare(this.#operand(), 'contains', isNegated, left);
    for (const operator of ['contains', 'matches'] as const) {
      if (this.#accept(operator)) return this.#compare(left, operator, isNegated, this.#operand());
    }
    throw this.#expected('==, !=, in, contains, matches or is');
  }

  #compare(
    { first, parts: selector }: Operand,
    operator: Comparison['operator'],
    isNegated: boolean,
    value?: Operand,
  ): Comparison {
    if (first.kind !== 'word') throw this.#expected('a selector', first);
    const text = value?.parts.join('.') ?? '';
    return { kind: 'comparison', selector, operator, isNegated, value: text };
  }

  #operand(): Operand {
    const first = this.#take('a selector or a value', 'word', 'number', 'string');
    const parts = [first.text];
    while (first.kind === 'word') {
      if (this.#accept('.')) parts.push(this.#take('a field name', 'word').text);
      else if (this.#accept('[')) {
        parts.push(this.#take('a quoted key', 'string').text);
        this.#require(']');
      } else break;
    }
    return { first, parts };
  }
}
