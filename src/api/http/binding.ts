// A binding maps HTTP parameters to a call's request message, for calls where the two differ.
import type { Rpcs } from '../../shared/schema/messages.ts';
import type { Call, HandlerContext, Route, RouteResponse } from './call.ts';
import type { Fields } from './decode.ts';

/**
 * Runs the handler and encodes its response. The request consists of `fields`, the path parameters,
 * the read options in the query string, and the Idempotency-Key.
 */
export type Invoke<Proto> = (
  call: Call<unknown, unknown>,
  fields: Fields<Proto>,
) => Promise<RouteResponse>;

/** The parts of a route that the call table does not provide. */
type RouteInput<Query, Body> = Omit<
  Route<Query, Body>,
  'method' | 'path' | 'summary' | 'responseType'
>;

export type Binding<Proto> = (
  invoke: Invoke<Proto>,
  context: HandlerContext,
) => RouteInput<unknown, unknown>;

export type Bindings = { readonly [Rpc in keyof Rpcs]?: Binding<Rpcs[Rpc]['request']> };

/** Infers the types of a binding from its schemas. */
export const bind = <Query, Body = undefined>(
  input: RouteInput<Query, Body>,
): RouteInput<unknown, unknown> => input;
