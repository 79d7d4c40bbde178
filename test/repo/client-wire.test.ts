// The messages of the Go and Python clients are a subset of the public API (docs/design/clients.md).
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../support/repository-root.ts';

function messagesOf(name: string, ...files: readonly string[]): object {
  const root = protobuf.loadSync(files.map((file) => join(repositoryRoot(), file)));
  // A oneof is compared by its fields, of which the clients may omit some.
  const text = JSON.stringify(root.lookup(name)?.toJSON()['nested']);
  return JSON.parse(text, (key, value: unknown) => (key === 'oneof' ? undefined : value)) as object;
}

test('every field of clients/wire.proto has the number and type that the API gives it', () => {
  const files = ['proto/rollcall/v1/registry.proto', 'proto/rollcall/v1/cluster.proto'];
  const subset = messagesOf('rollcall.client', 'clients/wire.proto');
  expect(subset).toHaveProperty('WatchResponse.fields.reset');
  expect(messagesOf('rollcall.v1', ...files)).toMatchObject(subset);
});
