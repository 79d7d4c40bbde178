// The gRPC definitions of the services of rollcall.v1, with the conversions of proto-loader. A
// message type is built at its first use, because a client needs only a few of them.
import type { MethodDefinition, ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { DESCRIPTOR } from './gen/descriptor.ts';
import { PROTO_OPTIONS } from './proto-options.ts';

type Declarations = Readonly<Record<string, Partial<protobuf.IType & protobuf.IService>>>;
interface Descriptor {
  readonly nested: { rollcall: { nested: { v1: { nested: Declarations } } } };
}

const PACKAGE = 'rollcall.v1';
const declarations = (JSON.parse(DESCRIPTOR) as Descriptor).nested.rollcall.nested.v1.nested;
const types = new protobuf.Root().define(PACKAGE);

/** Adds a type of the package, and those that it refers to. Other names are ignored. */
function addType(name: string): void {
  const declaration = declarations[name];
  if (declaration === undefined || types.get(name) !== null) return;
  types.addJSON({ [name]: declaration });
  addFieldTypes(declaration);
}

function addFieldTypes({ fields = {}, nested = {} }: Partial<protobuf.IType>): void {
  for (const { type } of Object.values(fields)) addType(type.replace(/\..*/, ''));
  for (const inner of Object.values(nested)) addFieldTypes(inner);
}

function codecOf(name: string): {
  readonly serialize: (message: object) => Buffer;
  readonly deserialize: (bytes: Buffer) => object;
} {
  let built: protobuf.Type | undefined;
  const build = (): protobuf.Type => {
    addType(name);
    types.root.resolveAll();
    return types.lookupType(name);
  };
  return {
    serialize(message) {
      if (Array.isArray(message)) throw new TypeError(`${name} must be an object, not an array`);
      const type = (built ??= build());
      return type.encode(type.fromObject(message)).finish() as Buffer;
    },
    deserialize(bytes) {
      const type = (built ??= build());
      return type.toObject(type.decode(bytes), PROTO_OPTIONS);
    },
  };
}

/** `service` is a name without the package, such as `Registry`. */
export function serviceDefinition(service: string): ServiceDefinition {
  const methods = Object.entries(declarations[service]?.methods ?? {}).map(([name, method]) => {
    const [request, response] = [codecOf(method.requestType), codecOf(method.responseType)];
    const definition: MethodDefinition<object, object> = {
      path: `/${PACKAGE}.${service}/${name}`,
      originalName: name.charAt(0).toLowerCase() + name.slice(1),
      requestStream: method.requestStream === true,
      responseStream: method.responseStream === true,
      requestSerialize: request.serialize,
      requestDeserialize: request.deserialize,
      responseSerialize: response.serialize,
      responseDeserialize: response.deserialize,
    };
    return [name, definition] as const;
  });
  return Object.fromEntries(methods);
}
