// Draws random values of a TypeScript type by reading its declaration, so that a property test
// covers a new variant or field as soon as it is declared.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAst } from 'rolldown/parseAst';
import { defined } from '../../src/shared/lib/assert.ts';
import type { Random } from '../../src/shared/lib/random.ts';
import { repositoryRoot } from './repository-root.ts';

type Statement = ReturnType<typeof parseAst>['body'][number];
type Alias = Extract<Statement, { type: 'TSTypeAliasDeclaration' }>;
type Interface = Extract<Statement, { type: 'TSInterfaceDeclaration' }>;
type Declarations = ReadonlyMap<string, Alias | Interface>;

/** The exported types of a folder of the repository, by name. */
export function declarationsIn(folder: string): Declarations {
  const root = join(repositoryRoot(), folder);
  const found = new Map<string, Alias | Interface>();
  for (const file of readdirSync(root, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts')) continue;
    for (const node of parseAst(readFileSync(join(root, file), 'utf8'), { lang: 'ts' }).body) {
      const one = node.type === 'ExportNamedDeclaration' ? node.declaration : undefined;
      if (one?.type === 'TSTypeAliasDeclaration' || one?.type === 'TSInterfaceDeclaration') {
        found.set(one.id.name, one);
      }
    }
  }
  return found;
}

export interface DrawRules {
  readonly declarations: Declarations;
  readonly random: Random;
  readonly text: () => string;
  /** Generators for the types and fields, by name, that allow only some values. */
  readonly special: Readonly<Record<string, () => unknown>>;
}

export const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(0, choices.length)] as T;

const nameOf = (node: object): string => ('name' in node ? String(node.name) : '');

/** Throws on syntax that it does not support, so that no field is skipped. */
export function drawDeclared(rules: DrawRules, name: string): unknown {
  const node = defined(rules.declarations.get(name), `${name} is an exported type`);
  if (node.type === 'TSTypeAliasDeclaration') return draw(rules, node.typeAnnotation);
  const inherited = node.extends.map(({ expression }) => drawDeclared(rules, nameOf(expression)));
  return Object.assign(drawMembers(rules, node.body.body), ...inherited);
}

function drawMembers(rules: DrawRules, members: Interface['body']['body']): object {
  const entries = members.flatMap((member) => {
    if (member.type !== 'TSPropertySignature' || !member.typeAnnotation) {
      throw new Error(`cannot draw a ${member.type}`);
    }
    if (member.optional && rules.random.next() < 0.5) return [];
    const field = nameOf(member.key);
    const special = rules.special[field];
    return [[field, special ? special() : draw(rules, member.typeAnnotation.typeAnnotation)]];
  });
  return Object.fromEntries(entries);
}

function draw(rules: DrawRules, node: Alias['typeAnnotation']): unknown {
  const { random, special } = rules;
  const some = <T>(one: () => T): T[] => Array.from({ length: random.integer(1, 3) }, one);
  if (node.type === 'TSStringKeyword') return rules.text();
  if (node.type === 'TSNumberKeyword') return random.integer(1, 50);
  if (node.type === 'TSBooleanKeyword') return random.next() < 0.5;
  if (node.type === 'TSUndefinedKeyword') return undefined;
  if (node.type === 'TSLiteralType' && 'value' in node.literal) return node.literal.value;
  if (node.type === 'TSUnionType') return draw(rules, pick(random, node.types));
  if (node.type === 'TSTypeOperator') return draw(rules, node.typeAnnotation);
  if (node.type === 'TSArrayType') return some(() => draw(rules, node.elementType));
  if (node.type === 'TSTypeLiteral') return drawMembers(rules, node.members);
  if (node.type !== 'TSTypeReference') throw new Error(`cannot draw a ${node.type}`);
  const name = nameOf(node.typeName);
  const [key, value] = node.typeArguments?.params ?? [];
  if (name === 'ReadonlyMap' && key && value) {
    return new Map(some(() => [draw(rules, key), draw(rules, value)] as const));
  }
  return special[name] ? special[name]() : drawDeclared(rules, name);
}
