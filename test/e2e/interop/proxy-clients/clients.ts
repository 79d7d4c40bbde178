// The clients. Each but curl is one process with one connection pool, which reads a `Request` from
// each line of its input and prints a `Result`. None follows a redirect.
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { tempDir } from '../../../support/disposable.ts';
import { pollUntil } from '../../../support/poll.ts';
import { compiled } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { TIMEOUT_MS } from '../eventually.ts';
import { PROGRAMS, type Tools } from './installation.ts';

export interface Request {
  readonly url: string;
  readonly method: string;
  readonly headers: [string, string][];
  /** The file that holds the body, or the WebSocket message. */
  readonly upload?: string;
  readonly chunked?: true;
  /** Sends `Expect: 100-continue`. */
  readonly expect?: true;
  /** The result has status 101, and the first message as its body. */
  readonly websocket?: true;
  /** Reads this many bytes of an endless body, and then cancels the request. */
  readonly take?: number;
}

export type Result =
  | { readonly error: string }
  | {
      readonly status: number;
      readonly headers?: readonly (readonly [string, string])[];
      /** In base64. */
      readonly body?: string;
    };

type Feature = 'expect' | 'websocket' | 'Host header';

/** Each client, with what its interface does not offer. */
const LACKS = {
  curl: ['websocket'],
  fetch: ['expect', 'Host header'],
  'node:http': ['websocket'],
  Python: [],
  Go: [],
  Java: [],
  Apache: ['websocket'],
} as const;
export type ClientName = keyof typeof LACKS;
export const CLIENTS = Object.keys(LACKS) as readonly ClientName[];

export const offers = (name: ClientName, feature: Feature): boolean =>
  !LACKS[name].some((lacking) => lacking === feature);

export interface Client extends Disposable {
  readonly name: ClientName;
  /** Sends one request after the other. */
  send(requests: readonly Request[]): Promise<readonly Result[]>;
}

/** `proxy` is the HOST:PORT of the HTTP proxy that the client's environment names. */
export function startClient(name: ClientName, tools: Tools, proxy?: string): Client {
  const env = proxyVariables(proxy);
  if (name === 'curl') {
    return { name, send: (requests) => curl(tools, requests, env), [Symbol.dispose]() {} };
  }
  const node = [process.execPath, compiled('test/e2e/interop/proxy-clients/programs/client.ts')];
  const command = {
    fetch: [...node, 'fetch'],
    'node:http': [...node, 'http'],
    Python: [tools.python, join(PROGRAMS, 'client.py')],
    Go: [tools.go],
    Java: [...tools.java, '-Djdk.httpclient.allowRestrictedHeaders=host', 'Client', 'jdk'],
    Apache: [...tools.java, 'Client', 'apache'],
  }[name];
  const lines: string[] = [];
  const program = new SpawnedProgram(command, { env, onLine: (line) => lines.push(line) });
  return {
    name,
    async send(requests) {
      for (const request of requests) program.stdin.write(`${JSON.stringify(request)}\n`);
      await pollUntil(() => lines.length === requests.length, {
        what: `the results of ${name}`,
        timeoutMs: TIMEOUT_MS,
        progress: () => lines.length,
        explain: () => `${JSON.stringify(requests[lines.length])}\n${program.output}`,
      });
      return lines.splice(0).map((line) => JSON.parse(line) as Result);
    },
    [Symbol.dispose]: () => program[Symbol.dispose](),
  };
}

function proxyVariables(proxy: string | undefined): NodeJS.ProcessEnv {
  const inherited = Object.keys(process.env).filter((name) => /_proxy$/i.test(name));
  const unset = Object.fromEntries(inherited.map((name) => [name, undefined]));
  if (proxy === undefined) return unset;
  const [host, port] = proxy.split(':');
  return {
    ...unset,
    http_proxy: `http://${proxy}`,
    NODE_USE_ENV_PROXY: '1',
    JDK_JAVA_OPTIONS: `-Dhttp.proxyHost=${host} -Dhttp.proxyPort=${port}`,
  };
}

const CURL_REPORT = '[%{exitcode}, %{response_code}, %{header_json}]\u001E';
/** The exit code after `--max-filesize`. */
const CURL_TOO_LARGE = 63;

function curlOptions(request: Request, output: string): readonly string[] {
  const { url, method, upload, take } = request;
  const headers = request.headers.map((header) => header.join(': '));
  if (request.chunked) headers.push('Transfer-Encoding: chunked');
  if (request.expect) headers.push('Expect: 100-continue');
  const always = ['--silent', '--output', output, '--write-out', CURL_REPORT, url];
  return [
    ...always,
    ...(method === 'HEAD' ? ['--head', '--no-show-headers'] : ['--request', method]),
    ...headers.flatMap((header) => ['--header', header]),
    ...(upload === undefined ? [] : ['--data-binary', `@${upload}`]),
    ...(take === undefined ? [] : ['--max-filesize', `${take}`]),
  ];
}

/** One process sends all requests, so that they share connections. */
async function curl(
  tools: Tools,
  requests: readonly Request[],
  variables: NodeJS.ProcessEnv,
): Promise<readonly Result[]> {
  using directory = tempDir('curl');
  const output = (at: number): string => join(directory.path, `${at}`);
  const args = requests.flatMap((request, at) => ['--next', ...curlOptions(request, output(at))]);
  const options = { env: { ...process.env, ...variables }, timeout: TIMEOUT_MS };
  // The exit code is that of the last request, which its report repeats.
  const { stdout } = await promisify(execFile)(tools.curl, ['-q', ...args.slice(1)], options).catch(
    (error: unknown) => error as { readonly stdout: string },
  );
  const reports = stdout.split('\u001E');
  return requests.map((_, at) => {
    const report = reports[at] ?? '';
    if (report === '') return { error: 'curl was stopped' };
    const [code, status, fields] = JSON.parse(report) as [number, number, Record<string, string[]>];
    if (code !== 0 && code !== CURL_TOO_LARGE) return { error: `exit code ${code}` };
    const headers = Object.entries(fields).flatMap(([name, values]) =>
      values.map((value) => [name, value] as const),
    );
    return {
      status,
      headers,
      body: existsSync(output(at)) ? readFileSync(output(at), 'base64') : '',
    };
  });
}
