// Lists around the length at which rows are no longer sorted but encoded as they arrive.
import { expect, test } from 'vitest';
import { Rows } from '../../../../src/api/consul/json-body.ts';
import { runSteps } from '../../../../src/lib/time-slicing.ts';

test.for([0, 1, 5000, 5001, 7000, 20_000])('a list of %i rows is complete', (length) => {
  const keys = Array.from({ length }, (_, at) => `é${String(length - at).padStart(40, '0')}`);
  const rows = new Rows();
  for (const key of keys) rows.push({ key, json: JSON.stringify(key) });
  const { chunks, sizeBytes } = runSteps(rows.join('{"rows":[', ']}'));
  const body = Buffer.concat(chunks);
  expect(body).toHaveLength(sizeBytes);
  expect(JSON.parse(body.toString())).toEqual({ rows: length <= 5000 ? keys.toSorted() : keys });
});
