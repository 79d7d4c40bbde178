// Finds the undici dispatcher that `fetch` would use, and sends a request to an instance over it.
import { types } from 'node:util';
import { runInThisContext } from 'node:vm';
import { type FetchHandler, isControllerHandler } from './fetch-handler.ts';
import { IDLE_TIMEOUT_MS } from './idle-timeout.ts';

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

const instanceDispatchers = new WeakMap<Dispatcher, Dispatcher>();

/**
 * The dispatcher for requests to instances: the global one if the application has configured it,
 * and otherwise an agent of the same class with a shorter idle timeout.
 */
export function instanceDispatcher(handler: FetchHandler): Dispatcher {
  const global = globalDispatcher(handler);
  const cached = instanceDispatchers.get(global);
  if (cached !== undefined) return cached;
  const Agent = global.constructor as new (options: object) => Dispatcher;
  const chosen = isDefaultAgent(global) ? new Agent({ keepAliveTimeout: IDLE_TIMEOUT_MS }) : global;
  instanceDispatchers.set(global, chosen);
  return chosen;
}

const isUnset = (value: unknown): boolean => value === undefined || value === Infinity;

/** Whether this is an undici Agent as Node creates it: no options, listeners or interceptors. */
function isDefaultAgent(dispatcher: Dispatcher): boolean {
  if (dispatcher.constructor?.name !== 'Agent' || types.isProxy(dispatcher)) return false;
  const member = (name: string): unknown => {
    const key = Object.getOwnPropertySymbols(dispatcher).find((one) => one.description === name);
    return key && Reflect.get(dispatcher, key);
  };
  const options = member('options');
  return (
    typeof options === 'object' &&
    Object.values(options ?? {}).every(isUnset) &&
    (member('factory') as (() => unknown) | undefined)?.name === 'defaultFactory' &&
    Reflect.get(dispatcher, '_eventsCount') === 0
  );
}

/**
 * Runs `dispatch`, which sends a request to an instance of the service at `serviceOrigin`. undici's
 * EnvHttpProxyAgent sees only the instance's address, so it would not honour a `no_proxy` entry for
 * the service's name. `given` is the dispatcher that the application passed to `fetch`, if any.
 */
export function honouringNoProxy(
  given: Dispatcher | undefined,
  serviceOrigin: string,
  dispatch: () => boolean,
): boolean {
  const agent = given ?? dispatcherAt(CURRENT_GLOBAL) ?? dispatcherAt(LEGACY_GLOBAL);
  if (agent?.constructor?.name !== 'EnvHttpProxyAgent' || types.isProxy(agent)) return dispatch();
  // The agent has no API to test a name against `no_proxy`, so its private members are used. If
  // they are missing, only the instance's address is tested.
  const symbols = Object.getOwnPropertySymbols(agent);
  const [direct, http, https] = ['no', 'http', 'https'].map((kind) =>
    symbols.find(({ description }) => description === `${kind} proxy agent`),
  );
  if (direct === undefined || http === undefined || https === undefined) return dispatch();
  const [yes, no] = [{ dispatch: () => true }, { dispatch: () => false }];
  const isExempt = withPatched(agent, { [direct]: yes, [http]: no, [https]: no }, () =>
    agent.dispatch({ origin: serviceOrigin, headers: {} }, DUMMY_HANDLER),
  );
  if (!isExempt) return dispatch();
  const directAgent: unknown = Reflect.get(agent, direct);
  return withPatched(agent, { [http]: directAgent, [https]: directAgent }, dispatch);
}

const ignore = (): void => undefined;
/**
 * The handler of the dummy request that tests `no_proxy`. It is called only if the agent is closed,
 * and the real request then fails with the same error.
 */
const DUMMY_HANDLER: FetchHandler = {
  onRequestStart: ignore,
  onResponseStart: ignore,
  onResponseData: ignore,
  onResponseEnd: ignore,
  onResponseError: ignore,
};

/** Replaces members of `target` for the duration of a synchronous call. */
function withPatched(target: object, members: object, call: () => boolean): boolean {
  const before = Reflect.ownKeys(members).map((key) => [key, Reflect.get(target, key)] as const);
  Object.assign(target, members);
  try {
    return call();
  } finally {
    for (const [key, value] of before) Reflect.set(target, key, value);
  }
}
