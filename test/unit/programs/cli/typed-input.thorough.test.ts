// Lenient parsing of typed words and times, and hints for unknown names.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { warnIfIncomplete } from '../../../../src/programs/cli/history-pages.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { runScripted, run } from '../../../support/cli-run.ts';
import type { Reply, RecordedCall } from '../../../support/scripted-registry.ts';

const done = (): Reply => ({ kind: 'ok', message: { revision: 4, generation: 4, existed: true } });

test.for([
  ['set-status i Draining', { status: 'DRAINING' }, 'i is draining, revision 4'],
  ['maintenance ON i', { maintenance: 'ON' }, 'maintenance of i is on, revision 4'],
  ['maintenance i on', { instance_id: 'i', maintenance: 'ON' }, 'maintenance of i is on'],
  ['set-status draining i', { instance_id: 'i', status: 'DRAINING' }, 'i is draining'],
  ['services --consistency Stale', { read: { consistency: 'STALE' } }, ''],
  [
    'register --service s --host h --port 80 --id i --status Starting --ttl-ms 20s',
    { instance: { status: 'STARTING', ttl_ms: 20_000 } },
    'registered i',
  ],
] as const)('%s', async ([line, request, text]) => {
  const { exitCode, out, requests } = await runScripted(line, done);
  expect({ exitCode, out }).toEqual({ exitCode: 0, out: expect.stringContaining(text) });
  expect(requests[0]?.request).toMatchObject(request);
});

test.for([
  ['deregister i --drain-ms 5parsecs', 'It must be 0 to 3600000 milliseconds, or a time like 5s.'],
  ['set-status i healthy --drain-ms 5s', 'requires a change that takes the instance out of'],
  ['maintenance on --host h --drain-ms 0', 'must be above 0 with --host'],
  ['set-status i drained', 'Allowed choices are starting, healthy, draining.'],
  ['register --service s --host h:80', '--host: "h:80" has a port: use h, and 80 as the port'],
  ['register payment', 'Pass the service name with --service.'],
  ['proxy payment', 'Pass the service name with --service.'],
  ['proxy --http --http-reuse safe', '--http-reuse: no longer exists: clients no longer share'],
] as const)('%s is rejected: %s', async ([line, problem]) => {
  const { exitCode, err } = await run(line);
  expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining(problem) });
});

const NAMED = { namespace: 'shop', instance_id: 'i' };

test.for<[readonly string[], object]>([
  [['instances', ' payment\n'], { selector: { services: ['payment'] } }],
  [['instances', 's', '--at-revision', ' 4 '], { read: { at_revision: '4' } }],
  [['get', '"i"', '--namespace', ' shop'], NAMED],
  [['deregister', 'i ', '--namespace', "'shop'", '--generation', '"4"'], NAMED],
  [['explain', '--service', "'payment'"], { service_name: 'payment' }],
  [
    ['register', '--service', ' payment', '--id', '"i"', '--host', ' h ', '--port', ' 80 '],
    { instance: { service_name: 'payment', instance_id: 'i', host: 'h', port: 80 } },
  ],
  [['history', ' i', '--namespace', 'shop ', '--limit', ' 5 '], { ...NAMED, page_size: 5 }],
])('%j is accepted with whitespace and quotes stripped', async ([args, request]) => {
  const message = { existed: true, revision: 4, instance: {}, instances: [{}], entries: [{}] };
  const { exitCode, err, requests } = await runScripted(args, () => ({ kind: 'ok', message }));
  expect({ exitCode, err }).toMatchObject({ exitCode: 0 });
  expect(requests[0]?.request).toMatchObject(request);
});

test.for<[readonly string[], string]>([
  [['history', '--limit', '1,000'], 'a whole number, 1 to 100000: use 1000.'],
  [['history', '--limit', '1.000'], 'a whole number, 1 to 100000: use 1000.'],
  [
    ['history', '--since', '12/05/2026'],
    "option '--since <time>' argument '12/05/2026' is invalid. It is an ambiguous date",
  ],
  [['history', '--service', ''], "option '--service <name>' argument '' is invalid. It is empty."],
  [['services', '--at-revision', '1 000'], 'a whole number above 0: use 1000.'],
  [['services', '--timeout-ms', '5.000'], 'or a time like 5s: use 5000.'],
  [['services', '--timeout-ms', '0.500'], 'or a time like 5s.'],
  [['explain', ' '], "command-argument value ' ' is invalid for argument 'id'. It is empty."],
  [['services', 'payment'], 'Use rollcall instances NAME to list the instances of one service.'],
])('%j is rejected: %s', async ([args, problem]) => {
  const { exitCode, err } = await run(args);
  expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining(problem) });
});

test('an error about a future revision names its flag', async () => {
  const details =
    'failed_precondition: at_revision: 9 is a future revision, the newest revision is 1';
  const reject = (): Reply => ({
    kind: 'error',
    code: status.FAILED_PRECONDITION,
    details,
    field: 'at_revision',
  });
  expect(await runScripted('services --at-revision 9', reject)).toMatchObject({
    exitCode: 1,
    err: 'rollcall: --at-revision: 9 is a future revision, the newest revision is 1',
  });
});

const noChange = (): Reply => ({ kind: 'ok', message: { entries: [], oldest_ms: '1' } });

test('a history that starts in the future gives a warning with the current time', async () => {
  for (const line of ['history --since 2999-01-01', 'history --since 2999-01-01 --json']) {
    const { exitCode, err } = await runScripted(line, noChange);
    expect(exitCode).toBe(0);
    expect(err).toMatch(
      /^--since: 2999-01-01 00:00:00Z is in the future; it is now \d{4}-.*Z\. Times without a zone are UTC: .*$/,
    );
  }
});

test.for<[number, string]>([
  [50, 'There are older changes: --limit 500 shows more.'],
  [20_000, 'There are older changes: --limit 100000 shows more.'],
  [100_000, 'There are older changes.'],
])('a history with --limit %i suggests the next valid limit', ([limit, text]) => {
  const context = new FakeContext();
  const page = { revision: '1', entries: [{}], next_page_token: 'more', oldest_ms: '1' };
  warnIfIncomplete({ page, isFuture: false }, { limit }, context);
  expect(context.err).toEqual([text]);
});

describe('an empty list', () => {
  const others = [
    { namespace: 'default', service_name: 'look-shop', total: 1, tags: ['v1'] },
    { namespace: 'prod', service_name: 'ledger', total: 1 },
  ];
  const registry = ({ method }: RecordedCall): Reply => ({
    kind: 'ok',
    message: method === 'ListServices' ? { services: others } : { instances: [], revision: 2 },
  });

  test.for([
    ['lookshop', 'There is no service lookshop in namespace default. Did you mean look-shop?'],
    ['LookShop', 'There is no service LookShop in namespace default. Did you mean look-shop?'],
    ['ledger', 'There is no service ledger in namespace default, but one in namespace prod.'],
    ['old --at-revision 2', 'There was no service old in namespace default at revision 2.'],
    ['something-else', 'There is no service something-else in namespace default.'],
    ['look-shop', ''],
    ['look-shop --tag v2', 'No instance of look-shop has the tag v2. They have the tags v1.'],
    [
      'look-shop --tag v1 --zone eu',
      'There is no instance of look-shop in zone eu with the tags v1.',
    ],
  ] as const)('of %s: %s', async ([args, text]) => {
    const plain = await runScripted(`instances ${args}`, registry);
    expect(plain).toMatchObject({ exitCode: 0, err: text });
    expect(plain.out).toMatch(/^SERVICE /);
    const json = await runScripted(`instances ${args} --json`, registry);
    expect(json).toMatchObject({ exitCode: 0, err: text });
    expect(JSON.parse(json.out)).toMatchObject({ instances: [] });
  });

  test('of changes also suggests a similar service name', async () => {
    const { out, err } = await runScripted('history --service lookshop', (call) =>
      call.method === 'History' ? noChange() : registry(call),
    );
    const [, text] = err.split('\n');
    expect([out, text]).toEqual([
      '',
      'There is no service lookshop in namespace default. Did you mean look-shop?',
    ]);
  });

  test('still succeeds if the lookup for a hint fails', async () => {
    const { exitCode, err } = await runScripted('instances s --timeout-ms 200', ({ method }) =>
      method === 'ListServices'
        ? { kind: 'error', code: status.UNAVAILABLE, details: 'no_quorum: none' }
        : { kind: 'ok', message: { instances: [] } },
    );
    expect({ exitCode, err }).toEqual({ exitCode: 0, err: '' });
  });
});
