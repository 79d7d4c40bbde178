// grpc-js service definitions that pass messages as raw bytes.
import type { ServiceDefinition } from '@grpc/grpc-js';
import type { ServiceDefinition as LoadedService } from '@grpc/proto-loader';
import { publicProtos } from './public-protos.ts';
import type { ServiceName } from '../../src/shared/schema/service-names.ts';

/** grpc-js demands Buffers; these are handed through untouched. */
const identity = (bytes: Buffer): Buffer => bytes;

/**
 * The service from its .proto file with identity serializers, for servers and for
 * makeGenericClientConstructor.
 */
export function rawService(name: ServiceName): ServiceDefinition {
  const service = publicProtos()[name] as LoadedService;
  return Object.fromEntries(
    Object.entries(service).map(([method, { path, requestStream, responseStream }]) => [
      method,
      {
        path,
        requestStream,
        responseStream,
        requestSerialize: identity,
        requestDeserialize: identity,
        responseSerialize: identity,
        responseDeserialize: identity,
      },
    ]),
  );
}
