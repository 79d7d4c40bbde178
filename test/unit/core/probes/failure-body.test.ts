// The part of a failing response that an HTTP check keeps, against real servers on loopback.
import { expect, test } from 'vitest';
import { EMPTY_HTTP_TARGET } from '../../../../src/core/registry/index.ts';
import { httpInstance } from './instances.ts';
import { probe } from './probe.ts';

const target = { ...EMPTY_HTTP_TARGET, path: '/', failureBodyBytes: 21 };

test.for([
  ['on one line', 503, '{\n  "db": "down"\n}\n', {}, '{ "db": "down" }'],
  ['in whole characters', 500, 'ü'.repeat(100_000), {}, 'ü'.repeat(10)],
  ['without control characters', 500, '\u001b'.repeat(30), {}, '\ufffd'.repeat(7)],
  ['without credentials', 503, 'pg://me:pw@db', {}, 'pg://[redacted]@db'],
  ['only on request', 503, 'down', { failureBodyBytes: 0 }, undefined],
  ['only for an error status', 200, 'private', { expectedStatuses: '204' }, undefined],
  ['only without a redirect', 503, 'private', { path: '/moved', maxRedirects: 1 }, undefined],
] as const)('a body is kept %s', async ([, status, text, fields, expected]) => {
  const port = await httpInstance(({ url }, response) => {
    response.writeHead(url === '/' ? status : 302, { location: '/' }).end(text);
  });
  const { result, body } = await probe(port, { ...target, ...fields });
  expect([result, body]).toEqual(['failed', expected]);
});

test('a body that is cut off does not hide the status', async () => {
  const port = await httpInstance((_, response) => {
    response.writeHead(503).write('pool', () => response.socket?.end());
  });
  expect(await probe(port, target)).toMatchObject({ result: 'failed', output: '503' });
});
