// Reads YAML in linear time, with every scalar as text. The library builds the syntax tree. Aliases
// and duplicate keys are handled here, because its own handling is quadratic and counts aliases
// instead of their size.
import type { Alias, CST, Document, LineCounter, ParsedNode, YAMLError, YAMLMap } from 'yaml';
import { checkDepth } from './nesting.ts';
import { yamlLibrary } from './yaml-library.ts';

export type YamlValue =
  string | null | readonly YamlValue[] | { readonly [key: string]: YamlValue };

/** Whether the caller ignores Kubernetes objects of this type. */
export type SkipsType = (type: { readonly kind: string; readonly apiVersion: string }) => boolean;

/** The message may quote the input. */
export class YamlError extends Error {
  override readonly name = 'YamlError';
  readonly line: number;

  constructor(problem: string, { line, col }: ReturnType<LineCounter['linePos']>) {
    super(`${problem} at line ${line}, column ${col}`);
    this.line = line;
  }
}

/** How many keys and values the aliases of one file may stand for. */
const MAX_EXPANDED_VALUES = 1_000_000;
/** Text counts as one further value for this many characters. */
const CHARACTERS_PER_VALUE = 64;

/** Tagged scalars such as `!!int 5` also stay text. */
const plainTags = ['int', 'float', 'bool'].map((name) => ({
  tag: `tag:yaml.org,2002:${name}`,
  resolve: (text: string): string => text,
}));

/**
 * Throws a YamlError or a NestingError. Unless `isLenient`, a warning such as an unknown tag is an error, because the
 * value would be misread. An alias shares the value of its anchor. A document that the
 * caller `skips` is reduced to its type.
 */
export const parseYamlDocuments = (
  text: string,
  isLenient = false,
  skips?: SkipsType,
): readonly YamlValue[] =>
  new YamlReader(text, skips).documents(
    ({ errors, warnings }) => errors[0] ?? (isLenient ? undefined : warnings[0]),
  );

/** What the parser recovers from text that is cut off. Throws for nesting, aliases and keys. */
export const parseYamlStart = (text: string): readonly YamlValue[] =>
  new YamlReader(text, undefined).documents(() => undefined);

interface Anchor {
  /** Undefined until the end of the anchored node. */
  value?: YamlValue;
  size: number;
  /** The levels of nesting within the value. */
  height: number;
}

class YamlReader {
  readonly #yaml = yamlLibrary();
  readonly #lines = new this.#yaml.LineCounter();
  readonly #text: string;
  readonly #anchors = new Map<string, Anchor>();
  /** The values read so far, with aliases expanded. */
  #size = 0;
  /** The part of `#size` that comes from aliases. */
  #expanded = 0;
  /** The collections around the current node, and the most that its content has reached. */
  #depth = 0;
  #deepest = 0;
  readonly #skips: SkipsType | undefined;
  /** True within a skipped object, which may be an item of a List. */
  #allowsDuplicates = false;

  constructor(text: string, skips: SkipsType | undefined) {
    this.#skips = skips;
    this.#text = text;
  }

  documents(problemOf: (document: Document.Parsed) => YAMLError | undefined): readonly YamlValue[] {
    const composer = new this.#yaml.Composer({
      schema: 'failsafe',
      customTags: ['null', ...plainTags],
      resolveKnownTags: false,
      merge: true,
      uniqueKeys: false,
      logLevel: 'silent',
    });
    return Array.from(composer.compose(this.#tokens()), (document) => {
      const { contents, range } = document;
      const problem = problemOf(document);
      this.#anchors.clear();
      this.#allowsDuplicates = false;
      const skipped = this.#skippedType(contents);
      // After a syntax error, the tree may lack a second object that the text has.
      if (skipped && (this.#text.slice(range[0], range[2]).match(/^kind:/gm)?.length ?? 0) <= 1)
        return skipped;
      if (problem) throw this.#error(problem.message.split('\n')[0] ?? '', problem.pos[0]);
      return this.#read(contents);
    });
  }

  /** Checks the depth while it parses, because the tree of a deep text can exhaust the heap. */
  *#tokens(): Generator<CST.Token> {
    const { CST, Lexer, Parser } = this.#yaml;
    const parser = new Parser(this.#lines.addNewLine);
    this.#lines.addNewLine(0);
    for (const lexeme of new Lexer().lex(this.#text)) {
      yield* parser.next(lexeme);
      // The stack begins with the document, and may end with a scalar.
      const { stack } = parser;
      checkDepth(stack.length - (CST.isCollection(stack.at(-1)) ? 1 : 2));
    }
    yield* parser.end();
  }

  /** A repeated `kind` is never skipped: it indicates two objects without `---` between them. */
  #skippedType(node: ParsedNode | null): Parameters<SkipsType>[0] | undefined {
    const { isMap, isScalar } = this.#yaml;
    if (this.#skips === undefined || !isMap(node)) return undefined;
    const [kind, apiVersion] = ['kind', 'apiVersion'].map((name) => {
      const [first, second] = node.items.filter(({ key }) => isScalar(key) && key.value === name);
      return second === undefined && isScalar(first?.value) ? first.value.source : undefined;
    });
    return kind && apiVersion && this.#skips({ kind, apiVersion })
      ? { kind, apiVersion }
      : undefined;
  }

  #read(node: ParsedNode | null): YamlValue {
    if (node === null) return null;
    if (this.#yaml.isAlias(node)) return this.#resolve(node);
    const anchor: Anchor = { size: 0, height: 0 };
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, anchor);
    const [sizeBefore, depth, deepestBefore] = [this.#size, this.#depth, this.#deepest];
    if (this.#yaml.isCollection(node)) this.#depth += 1;
    this.#deepest = this.#depth;
    if (this.#yaml.isMap(node)) anchor.value = this.#readMapping(node);
    else if (this.#yaml.isSeq(node)) anchor.value = node.items.map((item) => this.#read(item));
    else {
      anchor.value = node.value === null ? null : node.source;
      this.#size += Math.floor(node.source.length / CHARACTERS_PER_VALUE);
    }
    this.#size += 1;
    anchor.size = this.#size - sizeBefore;
    anchor.height = this.#deepest - depth;
    this.#depth = depth;
    this.#deepest = Math.max(this.#deepest, deepestBefore);
    return anchor.value;
  }

  #resolve({ source, range: [offset] }: Alias.Parsed): YamlValue {
    const anchor = this.#anchors.get(source);
    if (anchor?.value === undefined) {
      throw this.#error(`the alias *${source} needs a complete anchor before it`, offset);
    }
    checkDepth(this.#depth + anchor.height);
    this.#deepest = Math.max(this.#deepest, this.#depth + anchor.height);
    this.#size += anchor.size;
    this.#expand(anchor.size, offset);
    return anchor.value;
  }

  #expand(size: number, offset: number): void {
    this.#expanded += size;
    if (this.#expanded <= MAX_EXPANDED_VALUES) return;
    throw this.#error(
      `aliases expand to more than ${MAX_EXPANDED_VALUES} values: use fewer, or split the file`,
      offset,
    );
  }

  #readMapping(node: YAMLMap.Parsed): YamlValue {
    const entries = new Map<string, YamlValue>();
    const ownKeys = new Set<YamlValue>();
    const allowedDuplicates = this.#allowsDuplicates;
    this.#allowsDuplicates ||= this.#skippedType(node) !== undefined;
    for (const { key, value } of node.items) {
      const [start, end] = key.range;
      const name = this.#read(key);
      if (this.#yaml.isScalar(key)) {
        // The library represents the merge key as a symbol.
        if (typeof key.value === 'symbol') {
          this.#merge(entries, value, start);
          continue;
        }
        if (ownKeys.has(name) && !this.#allowsDuplicates)
          throw this.#error('Map keys must be unique', start);
        ownKeys.add(name);
      }
      const isText = name === null || typeof name === 'string';
      entries.set(isText ? (name ?? '') : this.#text.slice(start, end), this.#read(value));
    }
    this.#allowsDuplicates = allowedDuplicates;
    return Object.fromEntries(entries);
  }

  /** Adds the keys that `entries` lacks (https://yaml.org/type/merge.html). */
  #merge(entries: Map<string, YamlValue>, node: ParsedNode | null, offset: number): void {
    const given = this.#read(node);
    const sources: readonly YamlValue[] = Array.isArray(given) ? given : [given];
    for (const source of sources) {
      if (typeof source !== 'object' || source === null || Array.isArray(source)) {
        throw this.#error('<< needs a mapping or a list of mappings', offset);
      }
      const merged = Object.entries(source);
      // Nested merges copy the same keys many times, even without an alias.
      if (!this.#yaml.isAlias(node)) this.#expand(merged.length, offset);
      for (const [key, value] of merged) entries.getOrInsert(key, value);
    }
  }

  #error(problem: string, offset: number): YamlError {
    return new YamlError(problem, this.#lines.linePos(offset));
  }
}
