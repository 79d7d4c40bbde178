// Schemas for request bodies that contain instances, in the formats that input/ accepts.
import {
  INSTANCE_READERS,
  type InstanceDefinition,
  extractInstances,
  readInstance,
  REQUIRED_FIELDS,
} from '../../shared/input/instance-definition.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import { isRawMap, type RawValue } from '../../shared/input/raw-value.ts';
import { customSchema, type Schema } from './schema.ts';

/** The JSON schema of an instance, with all fields optional. */
export const INSTANCE_SCHEMA = {
  type: 'object',
  properties: Object.fromEntries(
    Object.entries(INSTANCE_READERS).map(([name, { schema }]) => [name, schema ?? {}]),
  ),
};

const REQUIRED = ['instance_id', ...Object.keys(REQUIRED_FIELDS)];

export const instanceBody: Schema<InstanceDefinition> = customSchema(
  (raw) => {
    const found = rawInstances(raw);
    const [first] = found;
    if (first === undefined || found.length > 1) {
      throw new InputError(
        '',
        `has ${found.length} instances: send one, or use /v1/register/batch`,
      );
    }
    return requireId(readInstance('', first), '');
  },
  { ...INSTANCE_SCHEMA, required: REQUIRED },
  'An instance.',
);

/** Leaves the instances unparsed, so that `readBatchItem` can parse them in time slices. */
export const batchBody: Schema<readonly RawValue[]> = customSchema(
  rawInstances,
  { type: 'array', items: { ...INSTANCE_SCHEMA, required: REQUIRED } },
  'Instances, as a list or as {"instances": […]}.',
);

export function readBatchItem(element: RawValue, index: number): InstanceDefinition {
  const path = `instances[${index}]`;
  return requireId(readInstance(path, element), `${path}.`);
}

/**
 * The limit for top-level keys. It bounds CPU time, because each key other than `instances` is
 * compared with every field name.
 */
const MAX_KEYS = 64;

/**
 * gRPC request fields that are rejected in an HTTP body. Ignoring them would silently drop a
 * condition that the client relies on.
 */
const UNSUPPORTED_FIELDS = new Map([
  ['request_id', 'must be sent as a header, not in the body'],
  ['if_absent', 'is not a body field: use /v1/register?if_absent=true'],
  ['if_generation', 'is not a body field: use /v1/register?if_generation=…'],
]);

/** The default values of UNSUPPORTED_FIELDS. They have no effect and are therefore accepted. */
const DEFAULTS = new Set<RawValue>([null, '', '0', 'false']);

function rawInstances(raw: RawValue | undefined): readonly RawValue[] {
  if (raw === undefined) {
    throw new InputError('', 'is empty: send an instance, as in {"service_name": "payment", …}');
  }
  const fields = isRawMap(raw) ? raw : {};
  const { length } = Object.keys(fields);
  if (length > MAX_KEYS) throw new InputError('', `has ${length} keys, limit ${MAX_KEYS}`);
  for (const [key, value] of Object.entries(fields)) {
    const hint = UNSUPPORTED_FIELDS.get(protoName(key));
    if (hint !== undefined && !DEFAULTS.has(value)) throw new InputError(key, hint);
  }
  return extractInstances(raw);
}

/** Requires an instance id, because the client would not learn an id that the server generated. */
function requireId(instance: InstanceDefinition, path: string): InstanceDefinition {
  if (instance.instance_id !== undefined) return instance;
  throw new InputError(`${path}instance_id`, 'is missing: set a unique instance id');
}
