// Stand-ins for the parts of GitHub and of the public npm registry that a release uses.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, request as send, type Server } from 'node:http';
import type { ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { freeAddress } from '../../../support/free-ports.ts';
import { PASSWORD, USER } from './registries.ts';

type Reply = readonly [status: number, body: object];
type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

export const REPOSITORY = 'Acme/rollcall';
export const [LOGIN_TOKEN, ONE_TIME_PASSWORD] = ['a-login-token', '123456'];
/** Not public, so that npm does not ask Sigstore to sign the provenance. */
const ID_TOKEN = `e30.${btoa('{"repository_visibility":"private"}')}.unsigned`;
const NOT_FOUND: Reply = [404, { message: 'Not Found' }];

function reply(response: ServerResponse, [status, body]: Reply): void {
  if (Buffer.isBuffer(body)) response.writeHead(status).end(body);
  else response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

export class Servers implements Disposable {
  readonly #servers: Server[] = [];

  /** Listens on the Unix socket `path`, or else on the returned URL. */
  async listen(handler: Handler, path?: string): Promise<string> {
    const [address, server] = [await freeAddress(), createServer(handler)];
    this.#servers.push(server);
    const port = Number(address.split(':')[1]);
    await once(server.listen(path ? { path } : { host: '127.0.0.1', port }), 'listening');
    return `http://${address}`;
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close().closeAllConnections();
  }
}

/** One repository with at most one release, which is immutable once it is published. */
export class GitHub {
  url = '';
  release: { readonly tag_name: string; readonly draft: boolean } | undefined;
  readonly files = new Map<string, Buffer>();
  readonly #gitDirectory: string;

  constructor(gitDirectory: string) {
    this.#gitDirectory = gitDirectory;
  }

  /** gh sends all its requests to `socket`, so it cannot reach another server. */
  async start(servers: Servers, socket: string): Promise<void> {
    const handler: Handler = async (request, response) =>
      reply(response, this.#respond(request, await buffer(request)));
    await servers.listen(handler, socket);
    this.url = await servers.listen(handler);
  }

  #respond({ method, url = '', headers }: IncomingMessage, body: Buffer): Reply {
    const { pathname, searchParams } = new URL(url, this.url);
    const path = decodeURIComponent(pathname);
    const published = this.release?.draft === false ? this.release.tag_name : undefined;
    const [, name] = path.split(`/${REPOSITORY}/releases/download/${published}/`);
    if (name !== undefined) return this.#file(name);
    if (!headers.authorization?.endsWith(` ${PASSWORD}`))
      return [401, { message: 'Bad credentials' }];
    if (path === '/id-token') return [200, { value: ID_TOKEN }];
    if (path === '/api/graphql') return [200, { data: { repository: this.#query(body) } }];
    const route = `${method} ${path.replace(`/api/v3/repos/${REPOSITORY}/`, '')}`;
    const last = path.replace(/.*\//, '');
    if (route === `GET commits/tags/${last}`) return this.#commit(last);
    if (route === `GET releases/assets/${last}`) return this.#file(last);
    if (route === 'POST releases' || route === 'PATCH releases/1') {
      this.release = { ...this.release, ...JSON.parse(String(body)) };
    } else if (route === 'POST releases/1/assets') {
      const file = searchParams.get('name') ?? '';
      if (published || this.files.has(file)) return [422, { message: 'Validation Failed' }];
      this.files.set(file, body);
      return [201, this.#asset(file)];
    } else if (route !== 'GET releases/1' && route !== `GET releases/tags/${published}`) {
      return NOT_FOUND;
    }
    const assets = [...this.files.keys()].map((file) => this.#asset(file));
    const links = { url: this.#api('1'), upload_url: this.#api('1/assets{?name,label}') };
    return [200, { ...this.release, id: 1, assets, ...links }];
  }

  /** gh looks up a tag, or the draft of one. */
  #query(body: Buffer): object {
    const { query, variables } = JSON.parse(String(body));
    if (!query.includes('RepositoryFindRef'))
      return { release: this.release ? { databaseId: 1, isDraft: this.release.draft } : null };
    const [status] = this.#commit(variables.tagName.replace('refs/tags/', ''));
    return { ref: status === 200 ? { id: 'tag' } : null };
  }

  #api(path: string): string {
    return `${this.url}/api/v3/repos/${REPOSITORY}/releases/${path}`;
  }

  #asset(name: string): object {
    return { name, state: 'uploaded', url: this.#api(`assets/${name}`) };
  }

  #file(name: string): Reply {
    const content = this.files.get(name);
    return content ? [200, content] : NOT_FOUND;
  }

  #commit(tag: string): Reply {
    const args = [`--git-dir=${this.#gitDirectory}`, 'rev-parse', `tags/${tag}^{commit}`];
    const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
    if (status === 0) return [200, { sha: stdout.trim() }];
    return [422, { message: `No commit found for SHA: tags/${tag}` }];
  }
}

/**
 * Forwards to the npm registry at `target`. An upload needs a login with a second factor, or a token
 * in exchange for GitHub's, which only the `trusted` packages get. Resolves with its own URL.
 */
export function startNpmFront(
  servers: Servers,
  target: string,
  trusted: ReadonlySet<string>,
): Promise<string> {
  return servers.listen(async (request, response) => {
    const { method, url = '', headers } = request;
    const body = await buffer(request);
    const has = (token: string): boolean => headers.authorization === `Bearer ${token}`;
    const path = decodeURIComponent(url);
    const [, name] = path.split('/-/npm/v1/oidc/token/exchange/package/');
    if (name !== undefined) {
      const isTrusted = has(ID_TOKEN) && trusted.has(name);
      return reply(response, isTrusted ? [201, { token: `for/${name}` }] : NOT_FOUND);
    }
    const isPerson = has(LOGIN_TOKEN) && headers['npm-otp'] === ONE_TIME_PASSWORD;
    if (method !== 'GET' && !isPerson && !has(`for${path}`))
      return response.writeHead(401, { 'www-authenticate': 'OTP' }).end();
    const authorization = `Basic ${btoa(`${USER}:${PASSWORD}`)}`;
    return send(target + url, { method, headers: { ...headers, authorization } }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    )
      .on('error', () => response.destroy())
      .end(body);
  });
}
