// Every method of the schema authenticates and checks the size before it decodes a request.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { status } from '../../../../src/shared/net/grpc/status.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { framed, RawSession } from '../../shared/net/grpc/raw-call.ts';
import { newestLevel, startFixture } from './server-fixture.ts';

const { Registry, Cluster, Access } = clientConstructors();
const paths = [Registry, Cluster, Access].flatMap(({ service }) =>
  Object.values(service).map(({ path }) => path),
);
/** Clients without credentials call these: to find the leader, to join, and for the first token. */
const ANONYMOUS = new Set([
  Cluster.service.Status.path,
  Cluster.service.AddMember.path,
  Access.service.Bootstrap.path,
]);

const undecodable = (bytes: number): Buffer => framed(Buffer.alloc(bytes, 0xff));

let raw: RawSession;
let authorization: string;
const fixture = disposeAfterAll(await startFixture({ limits: { messageInBytes: 100_000 } }));
await newestLevel(fixture.node);
beforeAll(async () => {
  raw = new RawSession(fixture.address);
  const { path, requestSerialize, responseDeserialize } = Access.service.Bootstrap;
  const { stream, messages } = raw.call(path);
  stream.end(framed(requestSerialize({ request_id: 'first' })));
  await new Promise((resolve) => stream.once('end', resolve));
  authorization = `Bearer ${responseDeserialize(Buffer.concat(messages())).token}`;
});
afterAll(() => raw[Symbol.dispose]());

test.for(paths)('%s', async (path) => {
  const withoutToken = undecodable(ANONYMOUS.has(path) ? 70_000 : 10);
  expect(await raw.send(path, withoutToken)).toBe(status.UNAUTHENTICATED);
  expect(await raw.send(path, undecodable(100_001), { authorization })).toBe(
    status.RESOURCE_EXHAUSTED,
  );
});

test('the health service needs no token', async () => {
  expect(await raw.send('/grpc.health.v1.Health/Check', framed(Buffer.alloc(0)))).toBe(status.OK);
});

test.for(['Check', 'Watch'])('health %s does not decode a large request', async (name) => {
  const path = `/grpc.health.v1.Health/${name}`;
  expect(await raw.send(path, undecodable(70_000))).toBe(status.UNAUTHENTICATED);
});
