// HTTP parameters of the Registry calls that differ from their request messages.
import { mapInSteps } from '../../shared/scheduling/time-slicing.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import {
  oneOf,
  readName,
  reader,
  readBoolean,
  readText,
} from '../../shared/model/values/fields.ts';
import { isRawMap } from '../../shared/input/raw-value.ts';
import { parseDrain } from '../handlers/drains.ts';
import { checkCount } from '../../shared/model/values/text.ts';
import { bind, type Bindings } from './binding.ts';
import type { HandlerContext } from './call.ts';
import { withNamespace, STATUS_NAMES } from './decode.ts';
import { readBatchItem, batchBody, instanceBody } from './instance-body.ts';
import {
  DRAIN,
  FORCE,
  GENERATION,
  NAMESPACE,
  HISTORY_PAGE,
  READ_OPTIONS,
  readRevision,
  REASON,
  sinceMs,
} from './parameters.ts';
import { objectSchema } from './schema.ts';

const MIB = 1024 * 1024;

const drainOf = (timeoutMs: number | undefined) =>
  timeoutMs === undefined ? undefined : { timeout_ms: timeoutMs };

const drainMs = ({ limits }: HandlerContext, timeoutMs: number | undefined): number =>
  timeoutMs === undefined ? 0 : (parseDrain({ timeoutMs }, limits) ?? 0);

const STATUS = oneOf(STATUS_NAMES);
const UNSPECIFIED = 'STATUS_UNSPECIFIED';

/** As in gRPC, an unspecified status leaves the status unchanged. */
const readStatus = reader(STATUS.schema ?? {}, (path, value) =>
  readText(path, value).toUpperCase() === UNSPECIFIED ? UNSPECIFIED : STATUS(path, value),
);

const MAINTENANCE = ['UNCHANGED', 'ON', 'OFF'] as const;
const ON_OFF_BY_BOOLEAN: Readonly<Record<string, string>> = { true: 'on', false: 'off' };

/** Also accepts true and false, which is how reads report the field. */
const readMaintenance = reader(oneOf(MAINTENANCE).schema ?? {}, (path, value) =>
  oneOf(MAINTENANCE)(path, ON_OFF_BY_BOOLEAN[readText(path, value)] ?? value),
);

/** Also accepts the gRPC form, `{"timeout_ms": 5000}`. */
const readDrain = reader(readMilliseconds.schema ?? {}, (path, value) => {
  if (!isRawMap(value)) return readMilliseconds(path, value);
  const { timeout_ms: timeout = '0', ...others } = value;
  const [other] = Object.keys(others);
  if (other === undefined) return readMilliseconds(path, timeout);
  throw new InputError(`${path}.${other}`, 'no such field: use timeout_ms');
});

const REGISTER = {
  ...NAMESPACE,
  if_absent: [readBoolean, 'Registers only if the id is not in use.'],
  if_generation: [readRevision, 'Applies only if this generation is current.'],
} as const;

const KEEP_LAST = {
  keep_last: [readBoolean, 'Fails rather than leave a protected service without traffic.'],
} as const;

const SET_STATUS = {
  status: [readStatus, 'starting, healthy or draining.'],
  maintenance: [
    readMaintenance,
    'Maintenance mode. While it is on, the instance is out of rotation, regardless of its status.',
  ],
  ...GENERATION,
  ...REASON,
  ...KEEP_LAST,
  ...FORCE,
  drain_ms: [readDrain, DRAIN.drain_ms[1]],
} as const;

const REPORT_CHECK = {
  status: [oneOf(['PASSING', 'WARNING', 'CRITICAL']), 'passing, warning or critical.'],
  output: [readText, 'A short reason, stored if the status changes.'],
  ...GENERATION,
} as const;

const HISTORY = {
  ...NAMESPACE,
  service: [readName, 'Only changes to instances of this service. Default: all services.'],
  id: [readName, 'Only changes to this instance. Default: all instances.'],
  maintenance_host: [
    readText,
    'Only changes to instances that are or were in maintenance mode on this host. Default: all instances.',
  ],
  ...HISTORY_PAGE,
  ...READ_OPTIONS,
} as const;
/** The proto field names, accepted as aliases. */
const HISTORY_ALIASES = { service_name: 'service', instance_id: 'id', since_ms: 'since' };

export const registryBindings: Bindings = {
  Register: (invoke) =>
    bind({
      query: objectSchema(REGISTER),
      body: instanceBody,
      async handle(call) {
        const { query, body } = call;
        const instance = withNamespace(body, query.namespace);
        return await invoke(call, { instance, ...query });
      },
    }),
  RegisterBatch: (invoke, { limits, node }) =>
    bind({
      query: objectSchema(NAMESPACE),
      body: batchBody,
      bodyBytes: MIB,
      async handle(call) {
        const { query, body } = call;
        checkCount('instances', body.length, 'instances', limits.batchInstances);
        const definitions = await node.slicer.run(mapInSteps(body, readBatchItem));
        const instances = await node.slicer.run(
          mapInSteps(definitions, (one) => withNamespace(one, query.namespace)),
        );
        return await invoke(call, { instances });
      },
    }),
  Deregister: (invoke, context) =>
    bind({
      query: objectSchema({ ...NAMESPACE, ...GENERATION, ...REASON, ...DRAIN, ...KEEP_LAST }),
      extraTimeoutMs: ({ drain_ms }) => drainMs(context, drain_ms),
      handle: (call) => invoke(call, { drain: drainOf(call.query.drain_ms), ...call.query }),
    }),
  SetStatus: (invoke, context) =>
    bind({
      query: objectSchema(NAMESPACE),
      body: objectSchema(SET_STATUS),
      extraTimeoutMs: (_query, { drain_ms }) => drainMs(context, drain_ms),
      async handle(call) {
        const { query, body } = call;
        if (body.status === undefined && body.maintenance === undefined) {
          throw new InputError('status', 'is missing: use starting, healthy or draining');
        }
        return invoke(call, { drain: drainOf(body.drain_ms), ...query, ...body });
      },
    }),
  ReportCheck: (invoke) =>
    bind({
      query: objectSchema(NAMESPACE),
      body: objectSchema(REPORT_CHECK),
      handle: (call) => invoke(call, { ...call.query, ...call.body }),
    }),
  History: (invoke, context) =>
    bind({
      query: objectSchema(HISTORY, HISTORY_ALIASES),
      handle(call) {
        const { query } = call;
        const since_ms = sinceMs(query, context);
        return invoke(call, {
          service_name: query.service,
          instance_id: query.id,
          maintenance_hosts: query.maintenance_host ? [query.maintenance_host] : [],
          since_ms,
          ...query,
        });
      },
    }),
  // The path names either the instance or the service, so neither is a query parameter.
  Explain: (invoke) =>
    bind({
      query: objectSchema({ ...NAMESPACE, ...READ_OPTIONS }),
      handle: (call) => invoke(call, call.query),
    }),
};
