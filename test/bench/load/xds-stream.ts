// A minimal ADS client for the load generator. It acknowledges every response without decoding the
// resources.
import protobuf from 'protobufjs/minimal.js';
import { ADS_PATH } from '../../../src/integrations/xds/resource-types.ts';
import { type ResourceType, TYPE_URLS } from '../../../src/integrations/xds/resource-types.ts';
import type { GrpcConnection, MessageStream } from './grpc-connection.ts';
import { textsAt } from './message-fields.ts';

function discoveryRequest(typeUrl: string, names: readonly string[], nonce = ''): Uint8Array {
  const writer = protobuf.Writer.create();
  for (const name of names) writer.uint32(0x1a).string(name);
  return writer.uint32(0x22).string(typeUrl).uint32(0x2a).string(nonce).finish();
}

export interface XdsHandlers {
  onResponse(typeUrl: string, response: Buffer): void;
  onEnd(error: Error | undefined): void;
}

/** Subscribes to the same names for each type. */
export function openXdsStream(
  connection: GrpcConnection,
  types: readonly ResourceType[],
  names: readonly string[],
  handlers: XdsHandlers,
): MessageStream {
  const onMessage = (response: Buffer): void => {
    const [typeUrl = ''] = textsAt(response, [4]);
    handlers.onResponse(typeUrl, response);
    stream.write(discoveryRequest(typeUrl, names, textsAt(response, [5])[0]));
  };
  const stream = connection.stream(ADS_PATH, onMessage, (error) => handlers.onEnd(error));
  for (const type of types) stream.write(discoveryRequest(TYPE_URLS[type], names));
  return stream;
}
