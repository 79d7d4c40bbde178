// Serves the call table over HTTP. Unless a call has a custom parameter mapping (see binding.ts),
// its query parameters are the fields of its request message.
import type protobuf from 'protobufjs';
import { type FieldReader, readBoolean, readText } from '../../shared/model/values/fields.ts';
import { defined } from '../../shared/lib/assert.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { publicSchema } from '../../shared/schema/protos.ts';
import { type UnaryCall, unaryCalls } from '../call-table.ts';
import { priorityOf } from '../listener/request-queue.ts';
import { accessBindings } from './access-bindings.ts';
import { type Binding, bind, type Bindings, type Invoke } from './binding.ts';
import type { HandlerContext, Route } from './call.ts';
import { converterOf } from './decode.ts';
import { definitionBindings } from './definition-bindings.ts';
import { NAMESPACE, READ_OPTIONS, readCount, readRevision } from './parameters.ts';
import { registryBindings } from './registry-bindings.ts';
import { jsonEncoderOf } from './response-json.ts';
import { type FieldSpecs, objectSchema } from './schema.ts';

const BINDINGS: Bindings = {
  ...registryBindings,
  ...accessBindings,
  ...definitionBindings,
  Status: (invoke) =>
    bind({ query: objectSchema({}), isPublic: true, handle: (call) => invoke(call, {}) }),
};

/** The routes whose operationId is not the name of their RPC. */
const OPERATION_IDS: Readonly<Record<string, string>> = {
  'GET /explain/:instance_id': 'explainInstance',
  'GET /services/:service_name/explain': 'explainService',
};

export const tableRoutes = (context: HandlerContext): readonly Route[] =>
  unaryCalls.flatMap((call) =>
    Object.entries(call.routes).map(([key, summary]) => {
      const [method, path] = key.split(' ') as [Route['method'], string];
      const binding = BINDINGS[call.rpc] ?? defaultBinding(call, path);
      const input = binding(createInvoker(context, call), context);
      const operationId =
        OPERATION_IDS[key] ?? call.rpc.replace(/^./, (first) => first.toLowerCase());
      return {
        method,
        path,
        operationId,
        summary,
        priority: priorityOf(call.service, call.rpc),
        responseType: call.response,
        ...input,
      };
    }),
  );

function createInvoker(context: HandlerContext, call: UnaryCall): Invoke<unknown> {
  const { slicer } = context.node;
  const convert = converterOf(call.request);
  const encode = jsonEncoderOf(call.response);
  const isUrgent = priorityOf(call.service, call.rpc) === 'urgent';
  /** Single-step work bypasses the slicer, so that it does not queue behind long requests. */
  function run<T>(steps: Steps<T>): T | Promise<T> {
    const first = steps.next();
    return first.done === true ? first.value : slicer.run(steps, { isUrgent });
  }
  return async ({ path, query, requestId, caller }, fields) => {
    const request = { request_id: requestId, read: query as object, ...path, ...fields };
    const input = await run(convert(request));
    const message = await call.handler(context, input as never, caller);
    return { body: await run(encode(message)) };
  };
}

function defaultBinding({ request }: UnaryCall, path: string): Binding<unknown> {
  const { fieldsArray } = publicSchema().lookupType(request);
  const parameters = fieldsArray
    .filter(({ name }) => name !== 'request_id' && !path.split('/').includes(`:${name}`))
    .flatMap((field) => Object.entries(parametersOf(field)));
  const query = objectSchema(Object.fromEntries(parameters));
  return (invoke) => bind({ query, handle: (call) => invoke(call, call.query) });
}

const READERS: Readonly<Record<string, FieldReader>> = {
  string: readText,
  bool: readBoolean,
  uint32: readCount,
  uint64: readRevision,
};

function parametersOf({ name, type, repeated, map, comment }: protobuf.Field): FieldSpecs {
  if (name === 'namespace') return NAMESPACE;
  if (type === 'ReadOptions') return READ_OPTIONS;
  const read = repeated || map ? undefined : READERS[type];
  const problem = `field ${name} cannot be a query parameter: its call needs an HTTP binding`;
  return { [name]: [defined(read, problem), comment?.replaceAll('\n', ' ') ?? ''] };
}
