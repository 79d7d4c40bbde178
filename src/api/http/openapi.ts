// Generates /openapi.json: requests from the validation schemas, responses from the .proto files.
import { z } from 'zod';
import { type MessageSchema, messageSchemas } from '../../shared/schema/message-schemas.ts';
import { type Route, route } from './call.ts';
import { objectSchema } from './schema.ts';

const FAILURE = {
  type: 'object',
  properties: {
    error: {
      type: 'object',
      properties: {
        code: { type: 'string', description: 'The gRPC status in lower case.' },
        reason: {
          type: 'string',
          description: 'Machine-readable reason, such as no_quorum; may be empty.',
        },
        message: { type: 'string' },
        condition: { type: 'string', description: 'Refines the reason, as in instance_limit.' },
        permission: { type: 'string', description: 'The permission that the client lacks.' },
        resource: { type: 'string', description: 'The resource of that permission.' },
        field: {
          type: 'string',
          description: 'The invalid field, if the error concerns one field.',
        },
      },
    },
  },
};

const SECURITY_SCHEMES = {
  bearerAuth: {
    type: 'http',
    scheme: 'bearer',
    description: 'A token from rollcall token create.',
  },
};

/** The document is generated on the first request. */
export function openApiRoute(routes: readonly Route[], version: string): Route {
  let document: Buffer | undefined;
  return route({
    method: 'GET',
    path: '/openapi.json',
    summary: 'This document.',
    query: objectSchema({}),
    responseType: {},
    async handle() {
      document ??= Buffer.from(`${JSON.stringify(openApiDocument(routes, version))}\n`);
      return { body: document };
    },
  });
}

function openApiDocument(routes: readonly Route[], version: string): object {
  const messages = routes.flatMap(({ responseType }) =>
    typeof responseType === 'string' ? responseType : [],
  );
  const schemas = messageSchemas(['Instance', ...messages]);
  const paths: Record<string, Record<string, object>> = {};
  for (const one of routes) {
    const path = one.path.replaceAll(/:(\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [one.method.toLowerCase()]: operation(one, schemas) };
  }
  return {
    openapi: '3.0.3',
    info: {
      title: 'Rollcall',
      version,
      description:
        'A service registry. 64-bit integers are encoded as strings. The same paths without /v1, or under /registry, return lists as bare arrays.',
    },
    servers: [{ url: '/v1' }],
    paths,
    // The empty alternative: no token is needed while access control is off, or with a certificate
    // or network grant.
    security: [{ bearerAuth: [] }, {}],
    components: { schemas: { ...schemas, Failure: FAILURE }, securitySchemes: SECURITY_SCHEMES },
  };
}

function operation(
  { operationId, summary, method, path, query, body, responseType, streams }: Route,
  schemas: Readonly<Record<string, MessageSchema>>,
): object {
  const names = [...path.matchAll(/:(\w+)/g)].map(([, name = '']) => name);
  const inPath = names.map((name) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }));
  const inQuery = Object.entries(schemaOf(query).properties ?? {}).map(([name, schema]) => ({
    // Each entry of a map is a separate query parameter.
    name: schema.type === 'object' ? `${name}.KEY` : name,
    in: 'query',
    ...(schema.description === undefined ? {} : { description: schema.description }),
    schema: schema.type === 'object' ? { type: 'string' } : { ...schema, description: undefined },
  }));
  const response = typeof responseType === 'string' ? reference(responseType) : responseType;
  const content = streams === true ? 'text/event-stream' : 'application/json';
  return {
    operationId,
    summary,
    parameters: [...inPath, ...inQuery, ...headersOf(method, streams)],
    ...(body === undefined ? {} : { requestBody: requestBodyOf(body, schemas) }),
    responses: {
      200: { description: 'Success.', content: { [content]: { schema: response } } },
      default: {
        description: 'The request failed, or its outcome is unknown.',
        content: { 'application/json': { schema: reference('Failure') } },
      },
    },
  };
}

function headersOf(method: Route['method'], streams: true | undefined): readonly object[] {
  const name = method === 'GET' ? 'Last-Event-ID' : 'Idempotency-Key';
  if (method === 'GET' && streams !== true) return [];
  const description =
    method === 'GET'
      ? 'Id of the last event received; the stream resumes after it.'
      : 'Makes the request safe to retry: it is applied once, and each retry returns the first response.';
  return [{ name, in: 'header', description, schema: { type: 'string' } }];
}

function requestBodyOf(body: z.ZodType, schemas: Readonly<Record<string, MessageSchema>>): object {
  const schema = withDescriptions(schemaOf(body), schemas['Instance']?.properties ?? {});
  return { content: { 'application/json': { schema } } };
}

/** Adds the descriptions of instance fields from the .proto files. */
function withDescriptions(
  schema: MessageSchema,
  fields: Readonly<Record<string, MessageSchema>>,
): MessageSchema {
  const { items, properties } = schema;
  if (items !== undefined) return { ...schema, items: withDescriptions(items, fields) };
  if (properties === undefined) return schema;
  const described = Object.entries(properties).map(([name, property]): [string, MessageSchema] => {
    const description = property.description ?? fields[name]?.description;
    return [name, description === undefined ? property : { ...property, description }];
  });
  return { ...schema, properties: Object.fromEntries(described) };
}

const schemaOf = (schema: z.ZodType): MessageSchema =>
  z.toJSONSchema(schema, { target: 'openapi-3.0', io: 'input' }) as MessageSchema;

const reference = (name: string): object => ({ $ref: `#/components/schemas/${name}` });
