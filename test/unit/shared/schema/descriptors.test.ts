// The generated descriptors behave like the .proto files that proto-loader and protobufjs parse.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { PUBLIC_FILES } from '../../../../src/shared/schema/proto-options.ts';
import { protoDirectory, publicSchema } from '../../../../src/shared/schema/protos.ts';
import { serviceDefinition } from '../../../../src/shared/schema/service-definitions.ts';
import { publicProtos } from '../../../support/public-protos.ts';

/** A message with a value in every field. */
function sample({ fieldsArray }: protobuf.Type, depth = 0): object {
  const entries = fieldsArray.map(({ name, type, resolvedType, map, repeated }) => {
    let value: unknown = type === 'string' || type === 'bytes' ? 'text' : 1;
    if (resolvedType instanceof protobuf.Type)
      value = depth < 4 ? sample(resolvedType, depth + 1) : {};
    return [name, map ? { 1: value } : repeated ? [value, value] : value];
  });
  return Object.fromEntries(entries) as object;
}

test('the public schema has the declarations and comments of the files', () => {
  const root = new protobuf.Root();
  for (const file of PUBLIC_FILES) {
    const source = readFileSync(join(protoDirectory(), file), 'utf8');
    protobuf.parse(source, root, { keepCase: true, alternateCommentMode: true });
  }
  const options = { keepComments: true };
  expect(publicSchema().toJSON(options)).toEqual(root.resolveAll().toJSON(options));
});

test.for(['Registry', 'Cluster', 'Access', 'Definitions'])(
  'the methods of %s convert messages as proto-loader does',
  (service) => {
    const own = serviceDefinition(service);
    const reference = publicProtos()[`rollcall.v1.${service}`] as ServiceDefinition;
    const { methods } = publicSchema().lookupService(service);
    expect(Object.keys(own)).toEqual(Object.keys(reference));
    for (const [name, expected] of Object.entries(reference)) {
      const { path, originalName, requestStream, responseStream } = expected;
      expect(own[name]).toMatchObject({ path, originalName, requestStream, responseStream });
      for (const side of ['request', 'response'] as const) {
        const type = publicSchema().lookupType(methods[name]?.[`${side}Type`] ?? '');
        for (const message of [{}, sample(type)]) {
          const bytes = expected[`${side}Serialize`](message);
          expect(own[name]?.[`${side}Serialize`](message), name).toEqual(bytes);
          expect(own[name]?.[`${side}Deserialize`](bytes), name).toEqual(
            expected[`${side}Deserialize`](bytes),
          );
        }
        expect(() => own[name]?.[`${side}Serialize`]([])).toThrow('not an array');
      }
    }
  },
);
