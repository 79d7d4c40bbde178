// Serves /: the web console for browsers, and an API index for other clients. The Content Security
// Policy allows only the console's own scripts, and connections only to cluster members.
import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { jsonText } from '../../shared/text/json-text.ts';
import { type RouteResponse, type HandlerContext, headerOf, type Route, route } from './call.ts';
import {
  type ConsoleFile,
  type ConsoleFiles,
  PAGE_FILE,
  readConsoleFiles,
  sha256,
} from './console-files.ts';
import { objectSchema, customSchema } from './schema.ts';
import { HttpError } from './status.ts';

/** The API index for clients that accept neither HTML nor JSON. */
const API_INDEX_TEXT = `Rollcall, a service registry. Open this address in a browser for the web console.

  /v1/services                    list services
  /v1/services/NAME/instances     list the instances of a service
  /v1/services/NAME/watch         stream the changes of a service
  /v1/cluster                     node and cluster status
  /openapi.json                   OpenAPI description of all paths`;

export function consoleRoutes(context: HandlerContext): readonly Route[] {
  let filesPromise: Promise<ConsoleFiles> | undefined;
  const fileOf = async (name: string): Promise<ConsoleFile | undefined> => {
    filesPromise ??= readConsoleFiles();
    return (await filesPromise).get(name);
  };
  return [
    route({
      method: 'GET',
      path: '/',
      summary: 'The web console.',
      // Ignore query parameters that links and proxies append.
      query: customSchema(() => undefined, {}, ''),
      responseType: {},
      async handle({ request }) {
        const headers = { vary: 'accept, accept-encoding' };
        const accepted = headerOf(request, 'accept');
        if (accepted.includes('text/html')) {
          const page = await fileOf(PAGE_FILE);
          if (page === undefined) throw new RegistryError('unimplemented', NOT_BUILT);
          return fileResponse(request, page, {
            ...headers,
            ...pageHeaders(context, request, page),
          });
        }
        if (!accepted.includes('json')) {
          return {
            body: API_INDEX_TEXT,
            headers: { ...headers, 'content-type': 'text/plain; charset=utf-8' },
          };
        }
        const { clusterId, nodeId } = context.node.status();
        const info = { cluster_id: clusterId, node_id: nodeId, version: context.version };
        return {
          body: jsonText({ ...info, dns_zone: context.dnsZone ?? '', paths: '/openapi.json' }),
          headers,
        };
      },
    }),
    route({
      method: 'GET',
      path: '/ui',
      summary: 'Redirects to the web console.',
      query: objectSchema({}),
      responseType: {},
      async handle({ request }) {
        // Relative, because a reverse proxy may serve the node below a path.
        const location = request.url?.endsWith('/') === true ? '../' : './';
        return { statusCode: 302, body: '', headers: { location } };
      },
    }),
    route({
      method: 'GET',
      path: '/console/*',
      summary: 'Static files of the web console.',
      query: objectSchema({}),
      responseType: {},
      async handle({ path, request }) {
        const file = await fileOf(path['*'] ?? '');
        if (file === undefined) throw new HttpError(404, 'not_found', 'not_found: no such file');
        return fileResponse(request, file, { vary: 'accept-encoding' });
      },
    }),
  ];
}

const NOT_BUILT = 'this build does not include the console: run npm run build';

/**
 * Serves a file with an ETag. Browsers must revalidate every time, because a node can be upgraded
 * at any time.
 */
function fileResponse(
  request: IncomingMessage,
  { type, body, gzip, digest }: ConsoleFile,
  headers: Readonly<Record<string, string>>,
): RouteResponse {
  const acceptsGzip = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/.test(
    headerOf(request, 'accept-encoding'),
  );
  const compressed = acceptsGzip ? gzip : undefined;
  const csp = headers['content-security-policy'] ?? '';
  // A weak ETag, because the gzip and identity encodings share it.
  const etag = `W/"${sha256(digest + csp).slice(0, 22)}"`;
  const allHeaders = { ...headers, etag, 'cache-control': 'no-cache', 'content-type': type };
  const etags = headerOf(request, 'if-none-match').split(/\s*,\s*/);
  if (etags.includes(etag)) return { statusCode: 304, body: Buffer.alloc(0), headers: allHeaders };
  return compressed === undefined
    ? { body, headers: allHeaders }
    : { body: compressed, headers: { ...allHeaders, 'content-encoding': 'gzip' } };
}

const INLINE_SCRIPT = /<script type="importmap">([^]*?)<\/script>/;

function pageHeaders(
  { node }: HandlerContext,
  { socket }: IncomingMessage,
  { body }: ConsoleFile,
): Readonly<Record<string, string>> {
  const [, importMap = ''] = INLINE_SCRIPT.exec(body.toString()) ?? [];
  const scheme = socket instanceof TLSSocket ? 'https' : 'http';
  const members = node.status().members.flatMap(({ httpAddress = '' }) => {
    // CSP cannot express IPv6 addresses; the console offers a link to such members instead.
    return /^[\w.-]+:\d+$/.test(httpAddress) ? [`${scheme}://${httpAddress}`] : [];
  });
  const policy = {
    'default-src': "'none'",
    'script-src': `'self' 'sha256-${sha256(importMap)}'`,
    'style-src': "'self'",
    'img-src': "'self'",
    // The console fails over to another member when this node is unavailable.
    'connect-src': ["'self'", ...members].join(' '),
    'base-uri': "'none'",
    'form-action': "'none'",
    'frame-ancestors': "'none'",
    'require-trusted-types-for': "'script'",
  };
  return {
    'content-security-policy': Object.entries(policy)
      .map((directive) => directive.join(' '))
      .join('; '),
    'referrer-policy': 'no-referrer',
  };
}
