// Lists around the length at which rows are no longer sorted but encoded as they arrive.
import { expect, test } from 'vitest';
import { type JsonBody, Rows } from '../../../../../src/integrations/consul/api/json-body.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { collectGarbage } from '../../../../support/collect-garbage.ts';

const bytesOf = (chunks: JsonBody['chunks']): Buffer =>
  Buffer.concat(chunks.map((chunk) => (typeof chunk === 'function' ? runSteps(chunk()) : chunk)));

test.for([0, 1, 5000, 5001, 7000, 20_000])('a list of %i rows is complete', (length) => {
  const keys = Array.from({ length }, (_, at) => `é${String(length - at).padStart(40, '0')}`);
  const rows = new Rows();
  for (const key of keys) rows.push({ key, json: JSON.stringify(key) });
  const { chunks, sizeBytes } = runSteps(rows.join('{"rows":[', ']}'));
  const body = bytesOf(chunks);
  expect(body).toHaveLength(sizeBytes);
  expect(JSON.parse(body.toString())).toEqual({ rows: length <= 5000 ? keys.toSorted() : keys });
});

test('a large list does not keep its chunks alive, and encodes the same bytes again', async () => {
  let encoded = 0;
  const encode = (key: string): string => {
    encoded++;
    return JSON.stringify(key.padEnd(100_000, 'é'));
  };
  const keys = Array.from({ length: 90 }, (_, at) => String(at));
  const expected = Buffer.from(`[${keys.toSorted().map(encode).join()}]`);
  const rows = new Rows(encode);
  for (const key of keys) rows.push({ key, json: encode(key) }, key);
  const { chunks, sizeBytes } = runSteps(rows.join('[', ']'));
  await collectGarbage();
  encoded = 0;
  expect([bytesOf(chunks).equals(expected), sizeBytes, encoded]).toEqual([
    true,
    expected.length,
    90,
  ]);
});
