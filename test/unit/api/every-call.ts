// Generic callers for every RPC in the proto schema and every route in the OpenAPI document. A test
// that iterates over them also covers future ones.
import { type Client, Metadata, type MethodDefinition } from '@grpc/grpc-js';
import { type MessageSchema, messageSchemas } from '../../../src/shared/schema/message-schemas.ts';
import { publicProtos } from '../../support/public-protos.ts';

export type Fields = Readonly<Record<string, unknown>>;

export interface Rpc {
  readonly name: string;
  readonly request: MessageSchema;
  /** The first response message or the error, as text. */
  call(client: Client, token: string, request: Fields): Promise<string>;
}

type Method = MethodDefinition<unknown, unknown> & { requestType: { type: { name: string } } };

export function everyRpc(): readonly Rpc[] {
  const methods = Object.entries(publicProtos())
    .filter(([name, definition]) => name.startsWith('rollcall.') && !('format' in definition))
    .flatMap(([, service]) => Object.values(service) as Method[]);
  const schemas = messageSchemas(methods.map(({ requestType }) => requestType.type.name));
  return methods.map((method) => ({
    name: method.path,
    request: inline({ $ref: method.requestType.type.name }, schemas),
    call: (client, token, request) => firstResponse(method, client, token, request),
  }));
}

function inline(
  schema: MessageSchema,
  all: Readonly<Record<string, MessageSchema>>,
): MessageSchema {
  const { $ref, allOf: [only] = [], items, properties } = schema;
  if ($ref !== undefined) return inline(all[$ref.split('/').at(-1) ?? ''] ?? {}, all);
  if (only !== undefined) return inline(only, all);
  if (items !== undefined) return { items: inline(items, all) };
  if (properties === undefined) return schema;
  const inlined = Object.entries(properties).map(([name, one]) => [name, inline(one, all)]);
  return { properties: Object.fromEntries(inlined) };
}

/** On the wire, every kind of call is a bidirectional stream. */
function firstResponse(
  method: Method,
  client: Client,
  token: string,
  request: Fields,
): Promise<string> {
  const metadata = new Metadata();
  metadata.set('authorization', `Bearer ${token}`);
  const { path, requestSerialize, responseDeserialize } = method;
  const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
  call.write(request);
  if (!method.requestStream) call.end();
  return new Promise<string>((resolve) => {
    call.on('data', (message) => resolve(JSON.stringify(message)));
    call.on('error', (error: Error & { metadata: Metadata }) =>
      resolve(`${error.message} ${Object.values(error.metadata.getMap()).join(' ')}`),
    );
  }).finally(() => call.cancel());
}

export interface HttpRoute {
  readonly method: string;
  /** Path template, with parameters in braces. */
  readonly path: string;
  readonly parameters: readonly { readonly name: string; readonly in: string }[];
  readonly body: MessageSchema | undefined;
}

interface Operation extends Pick<HttpRoute, 'parameters'> {
  readonly requestBody?: { readonly content: Readonly<Record<string, { schema: MessageSchema }>> };
}

export async function everyRoute(url: string): Promise<readonly HttpRoute[]> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as {
    paths: Record<string, Record<string, Operation>>;
  };
  return Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { parameters, requestBody }]) => ({
      method: method.toUpperCase(),
      path,
      parameters,
      body: requestBody?.content['application/json']?.schema,
    })),
  );
}

/** Returns headers and body as text. An event stream is read up to the end of its first event. */
export async function fetchText(url: string, init: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  const isStream = response.headers.get('content-type')?.includes('event-stream') === true;
  let text = `${response.status} ${JSON.stringify([...response.headers])}`;
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (isStream && /^data: .*\n/m.test(text)) break;
  }
  return text;
}

/**
 * Returns one copy of `valid` per string field, with that field set to `text`, and the field's
 * path.
 */
export function withTextInEachField(
  schema: MessageSchema,
  valid: unknown,
  text: string,
): readonly (readonly [path: string, value: unknown])[] {
  const { items, properties, type } = schema;
  if (items !== undefined) {
    const [first] = (valid ?? []) as readonly unknown[];
    return withTextInEachField(items, first, text).map(([path, value]) => [path, [value]]);
  }
  if (properties !== undefined) {
    const fields = (valid ?? {}) as Fields;
    return Object.entries(properties).flatMap(([name, field]) =>
      withTextInEachField(field, fields[name], text).map(
        ([path, value]) => [`.${name}${path}`, { ...fields, [name]: value }] as const,
      ),
    );
  }
  if (type !== 'object') return [['', text]];
  return [
    ['.key', { [text]: 1 }],
    ['.value', { key: text }],
  ];
}
