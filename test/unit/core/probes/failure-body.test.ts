// The part of a failing response that an HTTP check keeps, against real servers on loopback.
import { expect, test } from 'vitest';
import { createBodyRules } from '../../../../src/core/probes/body-rules.ts';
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

test.for([
  [0, undefined, '10.0.0.1', 'failure_body_bytes is 0'],
  [512, '', '10.0.0.1', 'not registered from'],
  [512, '10.0.0.1', '', 'not registered from'],
  [512, '10.0.0.1', '::ffff:10.0.0.1', 'down'],
] as const)(
  'limit %i, client "%s" and server "%s" give "%s"',
  ([failureBodyBytes, registeredFrom, host, text]) => {
    const sent = { host, port: 1, target, timeoutMs: 1, loopback: false, registeredFrom };
    expect(createBodyRules({ failureBodyBytes })('down', host, sent)).toContain(text);
  },
);
