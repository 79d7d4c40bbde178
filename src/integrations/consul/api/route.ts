// A route of the Consul-compatible API, and its adapter to the shared HTTP router. The adapter
// reads what all routes have in common: the id in the path, `dc`, `ns` and a JSON body.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { z } from 'zod';
import type { ConsulSettings } from '../../../shared/config/consul-settings.ts';
import { decodeText } from '../../../shared/input/decode-text.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import { parseRawJson, type RawValue } from '../../../shared/input/raw-value.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { Caller } from '../../../api/auth/caller.ts';
import {
  type HandlerContext,
  headerOf,
  type Route,
  type RouteResponse,
} from '../../../api/http/call.ts';
import type { Priority } from '../../../api/listener/request-queue.ts';
import { parseNamespace } from '../../../shared/model/values/text.ts';
import { agentAddressReader } from './client.ts';
import { badRequest, consulError } from './errors.ts';
import { Query, type RawQuery } from './query.ts';

/** The dependencies of the routes; one per listener. */
export interface ConsulContext extends HandlerContext {
  readonly settings: ConsulSettings;
}

export interface ConsulCall {
  /** The decoded remainder of the path, for a route with `id`; otherwise ''. */
  readonly id: string;
  readonly query: Query;
  /** The validated `?ns=`, or the default namespace. */
  readonly namespace: string;
  /** The parsed body, for a route with `hasBody`. Undefined if the body is empty. */
  readonly body: RawValue | undefined;
  readonly caller: Caller;
  /**
   * The client's IP address, or this node's advertised host for a client on loopback. With
   * `--consul-agents one` it does not identify the agent, but is still the default Address.
   */
  agentAddress(): string;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

export interface ConsulRoute {
  readonly method: Route['method'];
  /** Relative to /v1, without the id: `/agent/service/deregister`. */
  readonly path: string;
  /**
   * Set if the remainder of the path is an id, to its name in errors, such as `service id`. An
   * empty id is rejected, unless this is ''.
   */
  readonly id?: string;
  /** Set if the body is JSON. Otherwise any body is ignored. */
  readonly hasBody?: true;
  /** The body size limit. Default: 64 KiB. */
  readonly bodyBytes?: number;
  readonly priority?: Priority;
  /** Resolves with undefined if the handler writes the response itself. */
  handle(this: void, call: ConsulCall): Promise<RouteResponse | undefined>;
}

const JSON_TYPE = { 'content-type': 'application/json' } as const;

/** The response to a successful write through the agent routes. */
export const EMPTY_RESPONSE: RouteResponse = { body: Buffer.alloc(0), headers: JSON_TYPE };

export const jsonResponse = (value: unknown): RouteResponse => ({
  body: Buffer.from(JSON.stringify(value)),
  headers: JSON_TYPE,
});

const RAW_QUERY = z.unknown();
const IGNORED_BODY = z.unknown();
const JSON_BODY = z.string().optional().transform(parseJson);

export function toHttpRoutes(context: ConsulContext, routes: readonly ConsulRoute[]): Route[] {
  const agentAddressOf = agentAddressReader(context.settings);
  return routes.flatMap(({ method, path, id, hasBody, bodyBytes, priority = 'normal', handle }) => {
    const idOf = idReader(path, id);
    const route: Omit<Route, 'path'> = {
      method,
      summary: '',
      responseType: '',
      priority,
      query: RAW_QUERY,
      body: hasBody ? JSON_BODY : IGNORED_BODY,
      ...(bodyBytes !== undefined && { bodyBytes }),
      // A read without a token succeeds, with an empty result.
      ...(method === 'GET' && { isPublic: true }),
      handle({ query: rawQuery, body, caller, request, response }) {
        const query = new Query(rawQuery as RawQuery);
        checkDatacenter(query, context.settings);
        rejectOtherCatalogs(query, request);
        return handle({
          id: idOf(request),
          query,
          namespace: parseNamespace(
            'ns',
            query.get('ns') || headerOf(request, 'x-consul-namespace'),
            context.limits.labelBytes,
          ),
          body: hasBody && (body as RawValue | undefined),
          caller,
          agentAddress: () => agentAddressOf(request),
          request,
          response,
        });
      },
    };
    const paths = id === undefined ? [path] : [path, `${path}/*`];
    return paths.map((one) => ({ ...route, path: one }));
  });
}

function checkDatacenter(query: Query, { datacenter }: ConsulSettings): void {
  const requested = query.get('dc');
  if (requested !== '' && requested.toLowerCase() !== datacenter) {
    throw consulError(500, 'No path to datacenter');
  }
}

/** These select other instances, so the local ones would be a wrong result. */
function rejectOtherCatalogs(query: Query, request: IncomingMessage): void {
  const partition = query.get('partition') || headerOf(request, 'x-consul-partition');
  const isOther = partition !== '' && partition.toLowerCase() !== 'default';
  const name = isOther ? 'partition' : ['peer', 'sameness-group'].find((one) => query.get(one));
  if (name === undefined) return;
  throw badRequest(`${name}: is not supported: remove it to use the local instances`);
}

/** Reads the id from the URL itself, because the router drops duplicate and trailing slashes. */
function idReader(path: string, name: string | undefined): (request: IncomingMessage) => string {
  if (name === undefined) return () => '';
  const segments = path.split('/').length;
  const pattern = new RegExp(`^(?:https?://[^/]+)?(?:/+[^/?]+){${segments}}/?([^?]*)`);
  return ({ url = '' }) => {
    const raw = pattern.exec(url)?.[1] ?? '';
    if (raw === '' && name !== '') throw badRequest(`Missing ${name}`);
    // The router has already rejected invalid percent-encoding.
    return raw.includes('%') ? decodeURIComponent(raw) : raw;
  };
}

/** Decodes a request body. Only a route with `hasBody` parses the text. */
export function decodeBody(bytes: Buffer): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    throw new InputError('', messageOf(cause));
  }
}

function parseJson(text: string | undefined): RawValue | undefined {
  if (text === undefined || text.trim() === '') return undefined;
  try {
    return parseRawJson(text);
  } catch (cause) {
    throw new InputError('', messageOf(cause));
  }
}
