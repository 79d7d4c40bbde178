// Explain over gRPC and HTTP: identical responses, and suggestions for unknown names.
import { beforeAll, describe, expect, test } from 'vitest';
import { toApiJson } from '../../../src/programs/cli/output/json-output.ts';
import type { ExplainRequest } from '../../../src/shared/schema/gen/rollcall/v1/ExplainRequest.ts';
import type { ExplainResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/ExplainResponse.ts';
import { rpc } from '../../support/grpc-client.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { instance, newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());
const registry = http.env.registry();
beforeAll(async () => {
  const { node } = http.env;
  await newestLevel(node);
  const draining = { instance_id: 'p2', lifecycle: 'DRAINING' as const };
  const others = [{ instance_id: 'p1' }, draining, { instance_id: 'o1', service_name: 'orders' }];
  for (const one of others) await rpc(registry, 'Register', { instance: instance(one) });
  await http.send(
    'POST',
    '/v1/register?namespace=blue',
    instance({ instance_id: 'b1', service_name: 'blues' }),
  );
});

const explain = (request: ExplainRequest): Promise<ExplainResponse__Output> =>
  rpc(registry, 'Explain', request);
/** Removes ages, which differ between responses. */
const stripAges = (response: unknown): unknown =>
  JSON.parse(JSON.stringify(response).replaceAll(/\d+ s ago \([\d:]+ UTC\)/g, 'WHEN'));
const summary = async (request: ExplainRequest): Promise<string> =>
  (await explain(request)).summary;

describe('Explain', () => {
  test('returns the same response over gRPC and HTTP', async () => {
    const byId = stripAges(await explain({ instance_id: 'p2' }));
    const hint = 'To restore traffic, run rollcall set-status p2 healthy.';
    const sentence = `p2 gets no traffic: it is draining, set by a client at 127.0.0.1 WHEN. ${hint}`;
    const reason = { instance_id: 'p2', status: 'DRAINING', sentence };
    expect(byId).toEqual({
      revision: '4',
      outage_cause: '',
      outage_example_id: '',
      state: '',
      cause: '',
      remedy: '',
      example_id: '',
      election_problems: [],
      summary: sentence,
      reasons: [reason],
    });
    expect(stripAges((await http.fetch('/v1/explain/p2')).json)).toEqual(toApiJson(byId));

    // For several instances, only catalogue data is reported.
    const ofService = await explain({ service_name: 'payment' });
    const plain = { ...reason, sentence: `p2 gets no traffic: it is draining. ${hint}` };
    expect(ofService).toEqual({
      revision: '4',
      summary: '2 registered: 1 draining',
      reasons: [plain],
      outage_cause: '',
      outage_example_id: '',
      state: 'healthy',
      cause: '1 draining',
      remedy: '',
      example_id: '',
      election_problems: [],
    });
    expect((await http.fetch('/v1/services/payment/explain')).json).toEqual(toApiJson(ofService));
  });

  test('reports that an instance receives traffic', async () => {
    const { summary: text, reasons } = await explain({ instance_id: 'p1' });
    expect(text).toMatch(
      /^p1 gets traffic: it is healthy\. It has no heartbeat on record since its registration \d s ago/,
    );
    expect(reasons).toMatchObject([{ status: 'HEALTHY', sentence: text }]);
  });

  test.for([
    [{ instance_id: 'P1' }, 'P1 is not registered in namespace default: did you mean p1?'],
    [{ instance_id: 'b1' }, 'b1 is not registered in namespace default, but in namespace blue.'],
    [
      { instance_id: 'payment' },
      'payment is not registered in namespace default: it is a service, see rollcall explain --service payment.',
    ],
    [{ instance_id: 'nobody' }, 'nobody is not registered in namespace default.'],
    [
      { service_name: 'Payments' },
      '0 instances registered as Payments in namespace default: did you mean payment?',
    ],
    [
      { service_name: 'blues' },
      '0 instances registered as blues in namespace default, but in namespace blue',
    ],
    [
      { service_name: 'p1' },
      '0 instances registered as p1 in namespace default: it is an instance of payment, see rollcall explain p1',
    ],
    [{ service_name: 'nothing' }, '0 instances registered as nothing in namespace default'],
  ] as const)('for %j returns: %s', async ([request, text]) => {
    expect(await summary(request)).toBe(text);
  });

  test('is suggested by the error for an unknown id', async () => {
    const message = 'not_found: no such instance: use explain to see what happened to it';
    const { status, json } = await http.fetch('/v1/instances/nobody');
    expect([status, json]).toMatchObject([404, { error: { message } }]);
    const update = { instance_id: 'nobody', lifecycle: 'DRAINING' as const };
    await expect(rpc(registry, 'SetStatus', update)).rejects.toThrow(message);
  });

  test.for([
    [{}, 'instance_id: is missing: set either instance_id or service_name'],
    [{ instance_id: 'a', service_name: 'b' }, 'service_name: conflicts with instance_id'],
    [{ instance_id: 'a', namespace: 'A' }, 'namespace: has a capital letter'],
    [{ instance_id: 'a'.repeat(129) }, 'instance_id: 129 bytes, limit 128'],
  ] as const)('rejects %j', async ([request, expected]) => {
    await expect(explain(request)).rejects.toThrow(expected);
  });
});
