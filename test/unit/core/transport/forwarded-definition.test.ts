// A put of a definition is the most deeply nested write that a follower forwards.
import { expect, test } from 'vitest';
import { decodeMessage, encodeFrames } from '../../../../src/core/transport/wire.ts';
import { label, newSession, put } from '../registry/definitions/definition-fixture.ts';
import { selectorOf } from '../registry/fixtures.ts';

test('a split by metadata can be forwarded to the leader', () => {
  const split = [{ selector: selectorOf(label('canary')), percent: 10 }];
  const body = put(newSession().registry, { split });
  const frame = {
    kind: 'writeRequest',
    id: 1,
    body,
    requestId: '',
    fingerprint: '',
    actor: '',
    from: '',
  } as const;
  const payloads = encodeFrames([frame], 1 << 20).flatMap(decodeMessage);
  expect(payloads).toMatchObject([{ frames: [{ body }] }]);
});
