// The text parsers of the HTTP API: bodies (JSON and forms), durations, dates and Consul filters.
import type { IncomingMessage } from 'node:http';
import { readBatchItem, batchBody } from '../../../src/api/http/instance-body.ts';
import { readBody } from '../../../src/api/http/read-body.ts';
import { compileFilter } from '../../../src/integrations/consul/format/filter/filter.ts';
import { HEALTH_ENTRY_SHAPE } from '../../../src/integrations/consul/format/filter/shapes.ts';
import { FilterError } from '../../../src/integrations/consul/format/filter/syntax.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { InputError } from '../../../src/shared/model/values/input-error.ts';
import { readMilliseconds } from '../../../src/shared/model/values/duration.ts';
import { readTimestamp } from '../../../src/shared/input/timestamp.ts';
import { parseExpiry } from '../../../src/shared/input/expiry.ts';
import { growthTarget } from './growth.ts';
import { mutated } from './mutation.ts';
import { type Target, target, unlessRejected } from './target.ts';

const INSTANCE = {
  service_name: 'payment',
  instance_id: 'payment-1',
  host: '10.0.0.1',
  port: 8080,
  tags: ['blue', 'canary'],
  metadata: { team: 'checkout' },
  ports: { admin: 9090 },
  ttl_ms: '1m30s',
  checks: [
    'http://10.0.0.1:8080/health?deep=1',
    { http: { path: '/ready', headers: { 'x-probe': 'yes' } }, interval: '10s' },
  ],
};
const JSON_BODIES = [
  INSTANCE,
  [INSTANCE, INSTANCE],
  { revision: '7', instances: [INSTANCE] },
  { service: { Name: 'web', Address: 'http://web.local:80/', check: { ttl: '10s' } } },
].map((body) => JSON.stringify(body));
const FORMS = [
  'service_name=payment&instance_id=p1&host=10.0.0.1&port=8080&tags=a&tags=b&ttl_ms=30s',
  'service_name=web&instance_id=w&host=%5B::1%5D&port=80&metadata.team=x&ports[admin]=9&check=tcp',
];
const DURATIONS = ['10s', '1m30s', '0.5 minutes', '10000', '8.08e3', '0x1F90', '90d'];
const DATES = [
  '2026-12-23T19:20:01.5+01:00',
  '"2026/12/23 19:20 UTC"',
  'yesterday at 19:20',
  '24/Dec/2026:13:01:36 +0000',
  'Thu Dec 24 13:01:36 UTC 2026',
  '31.12.2026',
  '- 2h ago',
  '2026-12-23 19:20:01.5 0100',
];
const NOW_MS = Date.UTC(2026, 0, 1);
const REQUEST = { headers: {}, headersDistinct: {} } as IncomingMessage;

const parseBody = (bytes: Buffer): Promise<unknown> =>
  unlessRejected(
    () => batchBody.parse(runSteps(readBody(bytes, REQUEST, 1000))).map(readBatchItem),
    InputError,
  );

const parseDuration = (bytes: Buffer): Promise<unknown> =>
  unlessRejected(() => readMilliseconds('ttl_ms', bytes.toString()), InputError);

function parseDate(bytes: Buffer): Promise<unknown> {
  parseExpiry(bytes.toString(), NOW_MS);
  return unlessRejected(() => readTimestamp('since', bytes.toString()), InputError);
}

const FILTERS = [
  'Service.Meta["a-b"] == `x` and not (Service.Port != 80 or "v\\x31" in Service.Tags)',
  'Checks.Status matches `^(?i)(pass|warn){1,2}[a-z]+$` or Node.Meta is not empty',
];
const FILTERED = { Service: { Port: 80, Tags: ['v1'] }, Checks: [{ Status: 'passing' }] };

const evaluateFilter = (bytes: Buffer): Promise<unknown> =>
  unlessRejected(async () => {
    const filter = await compileFilter(bytes.toString(), HEALTH_ENTRY_SHAPE);
    return runSteps(filter()(FILTERED));
  }, FilterError);

/** Two targets for one parser: mutated inputs for crashes, and repeated pieces for its cost. */
const both = (
  name: string,
  what: string,
  run: (bytes: Buffer) => Promise<unknown>,
  { seeds, pieces }: { readonly seeds: readonly string[]; readonly pieces: readonly string[] },
): readonly Target[] => [
  target({
    name,
    what,
    cases: mutated(seeds.map((seed) => Buffer.from(seed))),
    run: async (bytes) => {
      await run(bytes);
    },
  }),
  growthTarget({
    name: `${name}-cost`,
    what: `cost of ${what}`,
    seeds,
    pieces,
    run,
    bytes: 100_000,
  }),
];

export const textTargets: readonly Target[] = [
  ...both('json', 'JSON request bodies', parseBody, {
    seeds: JSON_BODIES,
    pieces: ['[', ' ', '\\"', '"a",', '":"","', '{},', '"tcp",', '1'],
  }),
  ...both('forms', 'form request bodies', parseBody, {
    seeds: FORMS,
    pieces: ['tags=a&', 'metadata.a=b&', '=1&metadata.', '=&', '%ff', ']', ' ', '1'],
  }),
  ...both('durations', 'durations and whole numbers', parseDuration, {
    seeds: DURATIONS,
    pieces: ['1', '1s', '1.', ' '],
  }),
  ...both('filters', 'Consul filter expressions', evaluateFilter, {
    seeds: FILTERS,
    pieces: ['(', 'not ', '"', '[', '\\', '.a', '{9}'],
  }),
  ...both('dates', 'dates and times', parseDate, { seeds: DATES, pieces: ['1', ':', ' ', '"'] }),
];
