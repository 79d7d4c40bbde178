// Encodes an instance as a node receives it, for clients that apply a node's rules themselves.
import protobuf from 'protobufjs/minimal.js';
import { clientConstructors } from './clients.ts';
import type { Instance } from './gen/rollcall/v1/Instance.ts';

export function instanceBytes(instance: Instance): Uint8Array {
  const request = clientConstructors().Registry.service.Register.requestSerialize({ instance });
  // The request has one field, whose tag takes one byte.
  return protobuf.Reader.create(request).skip(1).bytes();
}
