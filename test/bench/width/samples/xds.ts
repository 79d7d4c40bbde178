// The samples of xDS: the first response of each resource type, and a change of the endpoints.
import {
  RESOURCE_TYPES,
  type ResourceType,
} from '../../../../src/integrations/xds/resource-types.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../support/poll.ts';
import { openConnection } from '../../load/grpc-connection.ts';
import { openXdsStream } from '../../load/xds-stream.ts';
import { type Fixture, tokenOf } from '../fixture.ts';
import type { Outcome, Sample } from '../sample.ts';
import { addExtra, remove, setStatus } from './steps.ts';

interface Subscription extends Disposable {
  /** Waits for a response. The result is all that has arrived since the previous call. */
  next(): Promise<Outcome>;
}

/** Without names, the client is the reader, because the admin's wildcard exceeds its limit. */
function subscribe(fixture: Fixture, type: ResourceType, names: readonly string[]): Subscription {
  const token = tokenOf(fixture, names.length === 0 ? 'reader' : 'token');
  const connection = openConnection(fixture.node.clientAddress, token);
  let bytes = 0;
  let failure: Error | undefined;
  openXdsStream(connection, [type], names, {
    onResponse: (_, { length }) => (bytes += length),
    onEnd: (error) => (failure = error),
  });
  return {
    async next() {
      await pollUntil(() => bytes > 0 || failure !== undefined, { what: 'an xDS response' });
      if (failure !== undefined) throw failure;
      const resultBytes = bytes;
      bytes = 0;
      return { resultBytes };
    },
    [Symbol.dispose]: () => connection.close(),
  };
}

const firstResponse = (type: ResourceType, names: readonly string[]): Sample => ({
  label: `xDS ${type} ${names.join(' ') || '* as reader'}`,
  async run(fixture) {
    using subscription = subscribe(fixture, type, names);
    return await subscription.next();
  },
});

function changeOfEndpoints(): Sample {
  let subscription: Subscription | undefined;
  return {
    label: 'xDS eds web, one change',
    // An assignment has only the first instances of a very large service.
    before: [
      addExtra({ instance_id: 'first' }),
      (fixture) => (subscription = subscribe(fixture, 'eds', ['web'])).next(),
    ],
    async run(fixture) {
      await setStatus('first', 'draining').run(fixture);
      return defined(subscription, 'a subscription').next();
    },
    after: [() => subscription?.[Symbol.dispose](), remove('first')],
  };
}

export const xdsStreams: readonly Sample[] = [
  ...RESOURCE_TYPES.map((type) => firstResponse(type, ['web'])),
  firstResponse('cds', []),
  changeOfEndpoints(),
];
