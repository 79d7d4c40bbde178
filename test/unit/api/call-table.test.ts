// The call table covers the schema, and its types and derived codecs follow the .proto files.
import { expect, expectTypeOf, test } from 'vitest';
import { NO_HEADLINE } from '../../../src/core/explain/explanation.ts';
import { unaryCalls } from '../../../src/api/call-table.ts';
import { decoderOf } from '../../../src/api/grpc/request-decoder.ts';
import { encoderOf } from '../../../src/api/grpc/response-encoder.ts';
import { jsonEncoderOf } from '../../../src/api/http/response-json.ts';
import { type DeregisterInput, defaultRead } from '../../../src/api/validation/request-types.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { defaultLimits } from '../../support/default-limits.ts';

const { Registry, Cluster, Access } = clientConstructors();

test('every unary RPC has a row, except the hand-written hot paths', () => {
  const missing = Object.entries({ ...Registry.service, ...Cluster.service, ...Access.service })
    .filter(([, method]) => !method.requestStream && !method.responseStream)
    .map(([name]) => name)
    .filter((name) => !unaryCalls.some(({ rpc }) => rpc === name));
  expect(missing).toEqual(['Heartbeat', 'ListInstances', 'ListServices']);
});

test('a decoder has the type of its message', () => {
  expectTypeOf(decoderOf('DeregisterRequest')).returns.toEqualTypeOf<Required<DeregisterInput>>();
  expectTypeOf(decoderOf('MemberRequest')).returns.not.toExtend<DeregisterInput>();
});

test('read options do not leak into the defaults of later requests', () => {
  const decode = decoderOf('ExplainRequest');
  const stale = Registry.service.Explain.requestSerialize({ read: { consistency: 'STALE' } });
  expect(decode(stale, defaultLimits).read).toEqual({ ...defaultRead, consistency: 2 });
  expect(decode(Buffer.alloc(0), defaultLimits).read.consistency).toBe(0);
});

test('one value is encoded for both protocols, without properties that the message lacks', () => {
  const reason = { instanceId: 'a', status: 'draining', sentence: '\u2028', secret: 'x' } as const;
  const message = {
    revision: 2 ** 40,
    summary: '',
    reasons: [reason],
    ...NO_HEADLINE,
    electionProblems: [],
  };
  expect(runSteps(jsonEncoderOf('ExplainResponse')(message))).toBe(
    '{"revision":"1099511627776","summary":"","reasons":[{"instance_id":"a","status":"draining","sentence":"\\u2028"}],"outage_cause":"","outage_example_id":"","election_problems":[],"state":"","cause":"","remedy":"","example_id":""}',
  );
  const bytes = encoderOf('ExplainResponse')(message);
  expect(Registry.service.Explain.responseDeserialize(bytes)).toEqual({
    revision: '1099511627776',
    summary: '',
    reasons: [{ instance_id: 'a', status: 'DRAINING', sentence: '\u2028' }],
    outage_cause: '',
    outage_example_id: '',
    state: '',
    cause: '',
    remedy: '',
    example_id: '',
    election_problems: [],
  });
});

test('a long list is encoded as JSON in several steps', () => {
  const reason = { instanceId: 'a', status: 'healthy', sentence: '' } as const;
  const message = {
    revision: 1,
    summary: '',
    reasons: Array.from({ length: 100 }, () => reason),
    ...NO_HEADLINE,
    electionProblems: [],
  };
  expect([...jsonEncoderOf('ExplainResponse')(message)].length).toBeGreaterThan(10);
});
