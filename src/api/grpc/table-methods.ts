// Serves the call table over gRPC: decodes the request, runs the handler and encodes the response.
import type { Method } from '../../shared/net/grpc/call.ts';
import type { ServiceName } from '../../shared/schema/service-names.ts';
import { type UnaryCall, unaryCalls } from '../call-table.ts';
import { type HandlerContext, unary, type UnaryHandler } from './call.ts';
import { encodeRegisterResponse } from './encode.ts';
import { decoderOf, slicedDecoderOf } from './request-decoder.ts';
import { encoderOf } from './response-encoder.ts';

/** Returns the methods of one service by name. */
export function tableMethods(
  context: HandlerContext,
  service: ServiceName,
): Readonly<Record<string, Method>> {
  const calls = unaryCalls.filter((call) => call.service === service);
  return Object.fromEntries(calls.map((call) => [call.rpc, methodOf(context, call)]));
}

function methodOf(
  context: HandlerContext,
  { rpc, request, response, handler, routes }: UnaryCall,
): Method {
  const { limits, node } = context;
  const decode = decoderOf(request);
  // Only a batch is large enough to need time slicing.
  const decodeInSteps = rpc === 'RegisterBatch' ? slicedDecoderOf(request) : undefined;
  const encode = rpc === 'Register' ? encodeRegisterResponse : encoderOf(response);
  const isRead = Object.keys(routes).some((route) => route.startsWith('GET '));
  const handle: UnaryHandler = async (bytes, caller) => {
    const input = decodeInSteps
      ? await node.slicer.run(decodeInSteps(bytes, limits))
      : decode(bytes, limits);
    return encode((await handler(context, input as never, caller)) as never);
  };
  return unary(context, handle, { isRead });
}
