// DNS protocol conformance: response codes, flags, size limits, and messages that must be ignored.
import { AUTHORITATIVE_ANSWER, CHECKING_DISABLED, encode } from 'dns-packet';
import { beforeAll, describe, expect, test } from 'vitest';
import { queryOf } from '../../../support/dns-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { edns, startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture());
beforeAll(async () => {
  await dns.register('a', { host: '10.0.0.1' });
  const indexes = Array.from({ length: 40 }, (_, at) => at);
  for (const at of indexes) {
    const ports = new Map(at < 17 ? [['some', 1000 + at]] : []);
    await dns.register(`c${at}`, { serviceName: 'crowd', host: `10.0.1.${at}`, ports });
  }
});

const PAYMENT = 'payment.default.svc.cluster.local';
const CROWD = 'crowd.default.svc.cluster.local';
const SOA = {
  type: 'SOA',
  name: 'cluster.local',
  ttl: 1,
  data: { mname: 'ns.cluster.local', rname: 'hostmaster.cluster.local', minimum: 1 },
};

test.for([
  ['payment.default.svc.cluster.local', 'TXT', 'NOERROR'],
  ['payment.default.svc.cluster.local', 'AAAA', 'NOERROR'],
  ['cluster.local', 'A', 'NOERROR'],
  ['svc.cluster.local', 'A', 'NOERROR'],
  ['default.svc.cluster.local', 'A', 'NOERROR'],
  ['_tcp.payment.default.svc.cluster.local', 'A', 'NOERROR'],
  ['payment.default.addr.cluster.local', 'A', 'NOERROR'],
  ['other.default.svc.cluster.local', 'A', 'NXDOMAIN'],
  ['payment.other.svc.cluster.local', 'A', 'NXDOMAIN'],
  ['other.svc.cluster.local', 'A', 'NXDOMAIN'],
  ['other.cluster.local', 'A', 'NXDOMAIN'],
  ['x.payment.default.svc.cluster.local', 'A', 'NXDOMAIN'],
  ['_other._tcp.payment.default.svc.cluster.local', 'SRV', 'NXDOMAIN'],
  ['00000000000.payment.default.addr.cluster.local', 'A', 'NXDOMAIN'],
] as const)(
  '%s %s has no records: %s with a negative TTL of one second',
  async ([name, type, code]) => {
    const response = await dns.query(name, type);
    expect(response).toMatchObject({ rcode: code, flag_aa: true, flag_ra: false, answers: [] });
    expect(response.authorities).toMatchObject([SOA]);
  },
);

test.for(['cluster.local', '64.127.in-addr.arpa'])('%s has a name server', async (zone) => {
  const server = { name: 'ns.cluster.local', type: 'A', data: '127.0.0.1' };
  await until('the zone', async () => (await dns.query(zone, 'SOA')).answers?.length === 1);
  expect(await dns.query(zone, 'NS')).toMatchObject({
    answers: [{ name: zone, type: 'NS', data: server.name }],
    additionals: [server],
  });
  expect((await dns.query(server.name, 'A')).answers).toMatchObject([server]);
  expect(await dns.query(server.name, 'AAAA')).toMatchObject({ rcode: 'NOERROR', answers: [] });
});

describe('the response echoes the query', () => {
  test('preserves the id, the request flags and the letter case, also in records', async () => {
    const name = 'PayMent.Default.sVc.clusteR.LOCAL';
    const response = await dns.query(name, 'A', { id: 7, flags: CHECKING_DISABLED });
    expect(response).toMatchObject({ id: 7, flag_rd: false, flag_cd: true, questions: [{ name }] });
    expect(response.answers).toMatchObject([{ name, data: '10.0.0.1' }]);
  });

  test('includes OPT only if the query has it', async () => {
    expect((await dns.query(PAYMENT, 'A')).additionals).toEqual([]);
    const { additionals } = await dns.query(PAYMENT, 'A', {
      additionals: edns({ flags: 0x8000 }),
    });
    expect(additionals).toMatchObject([{ type: 'OPT', udpPayloadSize: 1232, flag_do: true }]);
  });
});

describe('unsupported and out-of-zone queries are rejected', () => {
  test.for([
    ['another zone', queryOf('payment.default.svc.example.org', 'A'), 'REFUSED'],
    ['a name that only ends like the zone', queryOf('xcluster.local', 'A'), 'REFUSED'],
    ['a zone transfer', queryOf('cluster.local', 'AXFR'), 'REFUSED'],
    [
      'another class',
      { ...queryOf(PAYMENT, 'A'), questions: [{ name: PAYMENT, type: 'A', class: 'CH' }] },
      'REFUSED',
    ],
    [
      'two questions',
      { ...queryOf(PAYMENT, 'A'), questions: [1, 2].map(() => ({ name: PAYMENT, type: 'A' })) },
      'FORMERR',
    ],
    ['no question', { ...queryOf(PAYMENT, 'A'), questions: [] }, 'FORMERR'],
    ['an update', { ...queryOf(PAYMENT, 'A'), flags: 5 << 11 }, 'NOTIMP'],
  ] as const)('%s: %s', async ([, question, code]) => {
    const { rcode, id, answers } = await dns.send(encode(question as never));
    expect({ rcode, id, answers }).toEqual({ rcode: code, id: 4711, answers: [] });
  });

  const question = { name: PAYMENT, type: 'A' } as const;
  test.for([
    ['an unknown opcode', { flags: 15 << 11 }, 'NOTIMP'],
    ['a status request without a question', { flags: 2 << 11, questions: [] }, 'NOTIMP'],
    ['no question', { questions: [] }, 'FORMERR'],
    ['two questions', { questions: [question, question] }, 'FORMERR'],
    ['two OPT records', { additionals: [edns(), edns()].flat() }, 'FORMERR'],
  ] as const)('the response to %s has an OPT record (RFC 6891)', async ([, more, rcode]) => {
    const query = { ...queryOf(PAYMENT, 'A', { additionals: edns() }), ...more };
    const response = await dns.send(encode(query as never));
    expect(response).toMatchObject({ rcode, additionals: [{ type: 'OPT' }] });
  });

  test('a newer EDNS version gets BADVERS with the supported version', async () => {
    const { additionals, rcode } = await dns.query(PAYMENT, 'A', {
      additionals: edns({ ednsVersion: 1 }),
    });
    // The upper bits of RCODE 16 are in the OPT record.
    expect([rcode, additionals]).toMatchObject(['NOERROR', [{ extendedRcode: 1, ednsVersion: 0 }]]);
  });

  test('responses and messages shorter than a header are ignored', async () => {
    const response = encode({ ...queryOf(PAYMENT, 'A'), type: 'response', id: 1 });
    const short = encode({ ...queryOf(PAYMENT, 'A'), id: 2 }).subarray(0, 11);
    const last = encode({ ...queryOf(PAYMENT, 'A'), id: 3 });
    expect((await dns.send(response, short, new Uint8Array(0), last)).id).toBe(3);
  });
});

describe('a response that exceeds the UDP size limit is truncated with TC', () => {
  test.for([
    ['A', {}, 28],
    ['A', { additionals: edns({ udpPayloadSize: 100 }) }, 28],
    ['A', { additionals: edns() }, 40],
    ['SRV', { additionals: edns() }, 18],
  ] as const)('%s with %o: %i of 40', async ([type, more, count]) => {
    const response = await dns.query(CROWD, type, more);
    expect([response.answers?.length, response.flag_tc]).toEqual([count, count < 40]);
  });

  test('additional records are left out first, without TC (RFC 2181, section 9)', async () => {
    const more = { additionals: edns() };
    const response = await dns.query(`_some._tcp.${CROWD}`, 'SRV', more);
    expect([response.answers?.length, response.flag_tc]).toEqual([17, false]);
    expect(response.additionals?.length).toBeLessThan(17);
  });
});

test('an ANY query gets a minimal answer (RFC 8482)', async () => {
  const { answers } = await dns.send(
    encode({ ...queryOf(PAYMENT, 'A'), questions: [{ name: PAYMENT, type: 'ANY' as never }] }),
  );
  expect(answers).toMatchObject([{ type: 'HINFO', data: { cpu: 'RFC8482', os: '' } }]);
});

test('the AA flag is not copied from the query', async () => {
  const response = await dns.query('example.org', 'A', { flags: AUTHORITATIVE_ANSWER });
  expect(response).toMatchObject({ rcode: 'REFUSED', flag_aa: false });
});
