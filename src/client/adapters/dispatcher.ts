// Finds the undici dispatcher that `fetch` would use, and applies `no_proxy` to service names.
import { types } from 'node:util';
import { runInThisContext } from 'node:vm';
import { type FetchHandler, isControllerHandler } from './fetch-handler.ts';

export interface DispatchRequest {
  readonly origin: string | URL;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Dispatcher {
  dispatch(request: DispatchRequest, handler: FetchHandler): boolean;
}

/** Every copy of undici keeps the global dispatcher under these keys, one per handler API. */
const LEGACY_GLOBAL = Symbol.for('undici.globalDispatcher.1');
const CURRENT_GLOBAL = Symbol.for('undici.globalDispatcher.2');

/** Under Jest, `globalThis` is a sandbox, and `fetch` uses the global object of the process. */
const processGlobal = runInThisContext('globalThis') as object;

const dispatcherAt = (key: symbol): Dispatcher | undefined =>
  (Reflect.get(globalThis, key) ?? Reflect.get(processGlobal, key)) as Dispatcher | undefined;

/** The global dispatcher that understands this handler. */
export function globalDispatcher(handler: FetchHandler): Dispatcher {
  const [legacy, current] = [dispatcherAt(LEGACY_GLOBAL), dispatcherAt(CURRENT_GLOBAL)];
  const found = isControllerHandler(handler) ? (current ?? legacy) : (legacy ?? current);
  if (found === undefined) throw new Error('this version of Node.js has no global dispatcher');
  return found;
}

/**
 * The origin of a request to an instance. undici's EnvHttpProxyAgent would not honour a `no_proxy`
 * entry for the service's name, because it sees only this origin. It reads the origin once to choose
 * a route, so that read gets the name. The route keeps the agent's options, such as its CA.
 */
export function honouringNoProxy(
  dispatcher: Dispatcher,
  serviceOrigin: string,
  instanceOrigin: string,
): string | URL {
  if (dispatcher.constructor?.name !== 'EnvHttpProxyAgent' || types.isProxy(dispatcher))
    return instanceOrigin;
  if (usesProxy(dispatcher, serviceOrigin) || !usesProxy(dispatcher, instanceOrigin))
    return instanceOrigin;
  const first = [serviceOrigin];
  return Object.assign(new URL(instanceOrigin), { toString: () => first.pop() ?? instanceOrigin });
}

const ignore = (): void => undefined;

/**
 * The agent cannot be asked for its `noProxy` option, so it gets a request that both of its routes
 * reject without any I/O: the proxy route for the header, and the direct one for the origin's type.
 */
function usesProxy(agent: Dispatcher, origin: string): boolean {
  let reason: unknown;
  const request = {
    origin: { toString: () => origin } as URL,
    headers: { 'proxy-authorization': '' },
  };
  const handler = {
    onRequestStart: ignore,
    onResponseStart: ignore,
    onResponseData: ignore,
    onResponseEnd: ignore,
    onResponseError: (_controller: unknown, error: unknown) => (reason = error),
    onError: (error: unknown) => (reason = error),
  };
  agent.dispatch(request, handler);
  return /proxy-authorization/i.test(String(reason));
}
