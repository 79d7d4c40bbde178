// Draws a random instance from the field tables, so that a property test covers every new field.
import { defined } from '../../src/shared/lib/assert.ts';
import { camelCase } from '../../src/shared/text/camel-case.ts';
import { FIELDS_OF, KIND_NAMES } from '../../src/shared/model/instance/check-fields.ts';
import type { InstanceBody } from '../../src/shared/model/instance/instance-body.ts';
import { INSTANCE_FIELDS } from '../../src/shared/model/instance/instance-fields.ts';
import { type DrawRules, pick } from './type-draws.ts';

type Field = { readonly name: string; readonly type: string };

/** Throws on a field type that it does not know. */
export function drawInstanceBody({ random, text, special }: DrawRules): InstanceBody {
  const some = <T>(one: () => T): T[] => Array.from({ length: random.integer(1, 3) }, one);
  const count = (): number => random.integer(1, 50);
  const draw = (fields: readonly Field[]): object =>
    Object.fromEntries(
      fields.map(({ name, type }) => [
        camelCase(name),
        defined(special[camelCase(name)] ?? byType[type], type)(),
      ]),
    );
  const check = (): object => {
    const kind = pick(random, [...KIND_NAMES, 'reported', 'reported'] as const);
    return { ...draw(FIELDS_OF.check), target: { kind, ...draw(FIELDS_OF[kind]) } };
  };
  const origin = ['source', 'agent', 'details'].map((name) => ({ name, type: 'text' }));
  const byType: Record<string, () => unknown> = {
    ...Object.fromEntries(
      ['text', 'name', 'host', 'statusCodes', 'pem'].map((type) => [type, text]),
    ),
    address: () => `${text()}a`,
    port: count,
    count,
    milliseconds: count,
    boolean: () => random.next() < 0.5,
    textList: () => some(text),
    textMap: () => new Map(some(() => [text(), text()] as const)),
    portMap: () => new Map(some(() => [text(), count()] as const)),
    checkStatus: () => pick(random, ['healthy', 'warning', 'unhealthy']),
    checks: () => some(check),
    origin: () => pick(random, [undefined, draw(origin)]),
  };
  return draw(INSTANCE_FIELDS.filter(({ isState }) => !isState)) as InstanceBody;
}
