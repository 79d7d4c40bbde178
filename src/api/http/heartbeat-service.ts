// The heartbeat route for one instance, optionally with its full record.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { runSteps } from '../../shared/scheduling/time-slicing.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { readName } from '../../shared/model/values/fields.ts';
import { readInstance } from '../../shared/input/instance-definition.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import { isRawMap, type RawValue } from '../../shared/input/raw-value.ts';
import type { Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { heartbeat } from '../handlers/heartbeats.ts';
import { reregister } from '../handlers/registrations.ts';
import { type HandlerContext, type Route, route } from './call.ts';
import { converterOf, withNamespace, mergeNamespace, parseRevision } from './decode.ts';
import { encodeHeartbeatResponse } from './encode.ts';
import { INSTANCE_SCHEMA } from './instance-body.ts';
import { GENERATION, NAMESPACE, readRevision } from './parameters.ts';
import { jsonEncoderOf } from './response-json.ts';
import { objectSchema, customSchema } from './schema.ts';

/** A parsed heartbeat body. `record` is set if the body is a full instance. */
interface HeartbeatBody {
  readonly generation: number;
  readonly record: RawValue | undefined;
  /** If set, must match the id in the path. Likewise, `namespace` must match the query string. */
  readonly instanceId: string | undefined;
  readonly namespace: string | undefined;
}

/** The fields of a plain heartbeat. A body with any other field is an instance record. */
const BEAT_FIELDS = new Set(['instance_id', 'namespace', 'generation']);

const heartbeatBody = customSchema<HeartbeatBody>(
  (raw) => {
    const body = raw ?? {};
    if (!isRawMap(body)) {
      throw new InputError('', 'must be an object: send {"generation": "1"}, or an instance');
    }
    const fields = new Map(Object.entries(body).map(([key, value]) => [protoName(key), value]));
    const text = (name: 'instance_id' | 'namespace'): string | undefined => {
      const value = fields.get(name) ?? undefined;
      return value === undefined ? undefined : readName(name, value);
    };
    return {
      generation: readRevision('generation', fields.get('generation') ?? '0'),
      record: fields.keys().every((name) => BEAT_FIELDS.has(name)) ? undefined : body,
      instanceId: text('instance_id'),
      namespace: text('namespace'),
    };
  },
  INSTANCE_SCHEMA,
  'Empty, a generation, or a complete instance, which is registered if its id is not in use.',
);

const convertRegister = converterOf('RegisterRequest');
const encodeRegistered = jsonEncoderOf('RegisterResponse');

export const heartbeatRoutes = (context: HandlerContext): readonly Route[] => [
  route({
    method: 'PUT',
    path: '/heartbeat/:instance_id',
    operationId: 'heartbeat',
    priority: 'urgent',
    summary:
      'Sends a heartbeat for an instance. On 404, register it again. On 409, a newer registration has its id: stop sending heartbeats.',
    query: objectSchema({ ...NAMESPACE, ...GENERATION }),
    body: heartbeatBody,
    responseType: 'HeartbeatResponse',
    async handle({ path, query, body, caller, requestId }) {
      const instanceId = path['instance_id'] ?? '';
      const generation = parseRevision(String(body.generation || (query.generation ?? 0)));
      if (body.record !== undefined) {
        const instance = recordOf(body.record, instanceId, query.namespace);
        const request = { instance, request_id: requestId, if_generation: generation };
        const input = runSteps(convertRegister(request));
        return { body: runSteps(encodeRegistered(await reregister(context, input, caller))) };
      }
      checkSameId(body.instanceId, instanceId);
      const namespace = mergeNamespace(body.namespace, query.namespace);
      const beat = { namespace, instanceId, generation };
      const { result } = await heartbeat(context, [beat], caller);
      switch (result.failures[0]?.reason) {
        case undefined:
          return { body: encodeHeartbeatResponse(result) };
        case 'unknown':
          throw new RegistryError('notFound', 'no such instance: register it', {
            condition: 'no_such_instance',
          });
        case 'fenced':
          throw new RegistryError(
            'failedPrecondition',
            'fenced: a newer registration has this id',
            { reason: 'fenced' },
          );
      }
    },
  }),
];

/** The instance id comes from the path, so the body may omit it. */
function recordOf(raw: RawValue, instanceId: string, namespace: string | undefined): Instance {
  const record = readInstance('', raw);
  checkSameId(record.instance_id, instanceId);
  return withNamespace({ ...record, instance_id: instanceId }, namespace);
}

function checkSameId(inBody: string | undefined, inPath: string): void {
  if (inBody === undefined || inBody === inPath) return;
  throw new InputError('instance_id', 'conflicts with the id in the path: set only one of them');
}
