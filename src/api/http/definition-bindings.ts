// HTTP parameters of PutDefinition, SetProtection and PreviewRemoval.
import { InputError } from '../../shared/model/values/input-error.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import { listOf, readBoolean, readName } from '../../shared/model/values/fields.ts';
import { isRawMap, type RawValue } from '../../shared/input/raw-value.ts';
import {
  messageReader,
  readDefinition,
  readProtect,
  unwrapResponse,
} from '../../shared/input/service-definition.ts';
import type { Beat } from '../../shared/schema/gen/rollcall/v1/Beat.ts';
import type { Definition } from '../../shared/schema/gen/rollcall/v1/Definition.ts';
import { bind, type Bindings } from './binding.ts';
import { mergeNamespace } from './decode.ts';
import { FORCE, NAMESPACE, READ_OPTIONS } from './parameters.ts';
import { customSchema, objectSchema } from './schema.ts';

const PUT = {
  ...NAMESPACE,
  dry_run: [readBoolean, 'Returns the result that the request would have, and changes nothing.'],
  if_absent: [readBoolean, 'Only creates a definition.'],
  ...FORCE,
} as const;

const SET_PROTECTION = {
  protect: [readProtect, 'Whether services are protected unless their definition says otherwise.'],
  last_resort_ms: [readMilliseconds, 'How long a last resort lasts.'],
} as const;

const readReference = messageReader<Pick<Beat, 'namespace' | 'instance_id'>>({
  readers: { namespace: readName, instance_id: readName },
  required: ['instance_id'],
  suggestions: { id: 'instance_id' },
  unknownHint: 'valid fields: namespace, instance_id',
  example: '{"instance_id": "payment-1"}',
});

/** Also accepts the response of a GET, for read-modify-write. */
function readBody(raw: RawValue | undefined): Definition {
  if (raw === undefined) {
    throw new InputError('', 'is empty: send a definition, as in {"failover": ["backup"]}');
  }
  if (isRawMap(raw) && raw['kind'] !== undefined) {
    throw new InputError('', 'is a Kubernetes manifest: use rollcall define --file');
  }
  // The same field paths as in the handler's errors.
  return readDefinition('definition', unwrapResponse(raw, 'definition') ?? raw);
}

export const definitionBindings: Bindings = {
  PreviewRemoval: (invoke) =>
    bind({
      query: objectSchema(READ_OPTIONS),
      body: objectSchema({ instances: [listOf(readReference), 'The instances that would leave.'] }),
      bodyBytes: 256 * 1024,
      handle: (call) => invoke(call, call.body),
    }),
  SetProtection: (invoke) =>
    bind({
      query: objectSchema({}),
      body: objectSchema(SET_PROTECTION),
      handle: (call) => invoke(call, call.body),
    }),
  PutDefinition: (invoke) =>
    bind({
      query: objectSchema(PUT),
      body: customSchema(readBody, readDefinition.schema ?? {}, 'The complete definition.'),
      handle(call) {
        const { query, body } = call;
        const { name = '' } = call.path;
        if (body.name && body.name !== name) {
          throw new InputError('definition.name', 'differs from the name in the path: omit it');
        }
        const namespace = mergeNamespace(body.namespace || undefined, query.namespace);
        return invoke(call, { ...query, definition: { ...body, namespace, name } });
      },
    }),
};
