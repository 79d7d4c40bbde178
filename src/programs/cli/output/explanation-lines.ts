// The text of `rollcall explain`: state, cause and remedy first, and then each distinct reason once.
import type { RegistryClient } from '../../../client/index.ts';
import { causeKey } from '../../../shared/model/health/explanation-text.ts';
import { REDACTED } from '../../../shared/model/access/redact-secrets.ts';
import type { ExplainResponse__Output as Explanation } from '../../../shared/schema/gen/rollcall/v1/ExplainResponse.ts';
import type { ReadOptions } from '../../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from '../best-effort.ts';

interface Scope {
  readonly namespace: string;
  readonly read: ReadOptions;
}

/** The response that a failing check has kept, if any. The node decides who may read it. */
export async function responseLines(
  client: RegistryClient,
  scope: Scope,
  id: string,
): Promise<readonly string[]> {
  if (id === '') return [];
  const found = await bestEffort(() => client.getInstance({ ...scope, instance_id: id }));
  const body = found?.checks.find((one) => one.status === 'UNHEALTHY' && one.body)?.body;
  if (body === undefined) return [];
  return body === REDACTED
    ? [`The response of ${id} is hidden without the register or operate permission.`]
    : [`${id} responded: ${body}`];
}

export async function serviceLines(
  client: RegistryClient,
  scope: Scope,
  name: string,
  explanation: Explanation,
): Promise<readonly string[]> {
  const { state, cause, remedy, summary, reasons } = explanation;
  const lead = [
    state ? `${name} is ${[state, cause].filter(Boolean).join(': ')}` : '',
    ...(await responseLines(
      client,
      scope,
      explanation.example_id || explanation.outage_example_id,
    )),
    remedy,
  ].filter(Boolean);
  const groups = new Map<string, { readonly sentence: string; readonly others: string[] }>();
  for (const { instance_id: id, sentence } of reasons) {
    const key = causeKey(sentence, id);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, { sentence, others: [] });
    else group.others.push(id);
  }
  const details = [...groups.values()].flatMap(({ sentence, others }) => [
    remedy === '' ? sentence : sentence.replace(` ${remedy}`, ''),
    ...(others.length > 0 ? [`The same applies to ${others.join(', ')}.`] : []),
  ]);
  return [...lead, ...(lead.length > 1 ? [''] : []), summary, ...details];
}
