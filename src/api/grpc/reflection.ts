// Server reflection (v1 and v1alpha) of the public .proto files, for grpcurl and clients in other
// languages.
import { EventEmitter } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { MethodDefinition, ServiceDefinition } from '@grpc/grpc-js';
import type { PackageDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import type { Root } from 'protobufjs';
import descriptor from 'protobufjs/ext/descriptor/index.js';
import type { Call } from '../../shared/net/grpc/call.ts';
import { status } from '../../shared/net/grpc/status.ts';
import { defined } from '../../shared/lib/assert.ts';
import { publicSchema } from '../../shared/schema/protos.ts';
import { errorDetailTypes } from '../../shared/schema/status-details.ts';
import { MAX_ANONYMOUS_BYTES } from './authenticate.ts';

/** The part of a grpc-js stream that the reflection library uses. */
type ReflectionStream = EventEmitter & { write(message: object): void; end(): void };
type Handler = (stream: ReflectionStream) => void;

interface ServedMethod {
  readonly method: MethodDefinition<object, object>;
  readonly handler: Handler;
}

/** Keyed by method path. Shared by all servers, because it is slow to build. */
let methodsPromise: Promise<ReadonlyMap<string, ServedMethod>> | undefined;

/** Yields between its steps, which together would block the event loop for too long. */
async function buildMethods(): Promise<ReadonlyMap<string, ServedMethod>> {
  const methods = new Map<string, ServedMethod>();
  const server = {
    addService(definition: ServiceDefinition, handlers: Readonly<Record<string, Handler>>): void {
      for (const [name, method] of Object.entries(definition)) {
        const handler = handlers[name];
        if (handler !== undefined) methods.set(method.path, { method, handler });
      }
    },
  };
  // Yield twice: the first setImmediate may fire in the loop iteration that loaded this module.
  await nextIteration();
  await nextIteration();
  const fileDescriptorProtos = [publicSchema().root, errorDetailTypes.root].flatMap(describeFiles);
  await nextIteration();
  const service = new ReflectionService({
    all: { fileDescriptorProtos },
  } as unknown as PackageDefinition);
  await nextIteration();
  service.addToServer(server);
  await nextIteration();
  return methods;
}

export async function serveReflection(call: Call): Promise<void> {
  methodsPromise ??= buildMethods();
  const { method, handler } = defined(
    (await methodsPromise).get(call.path),
    'no reflection handler for this path',
  );
  const stream = Object.assign(new EventEmitter(), {
    write: (message: object) => call.write(method.responseSerialize(message)),
    end: () => call.finish(),
  });
  call.onMessage = (bytes) => {
    if (bytes.length > MAX_ANONYMOUS_BYTES) {
      const details = `reflection request of ${bytes.length} bytes, limit ${MAX_ANONYMOUS_BYTES}`;
      call.fail({ code: status.RESOURCE_EXHAUSTED, details });
      return;
    }
    // Backpressure: the next request is read once this response has been sent.
    call.pause();
    try {
      stream.emit('data', method.requestDeserialize(bytes));
    } catch {
      call.fail({ code: status.INTERNAL, details: 'Error deserializing request' });
    }
    call.whenFlushed(() => call.resume());
  };
  call.onHalfClosed = () => void stream.emit('end');
  handler(stream);
}

interface Message {
  name: string;
  readonly field: { readonly name: string; typeName: string }[];
  readonly nestedType: Message[];
  readonly options: { readonly mapEntry: boolean } | null;
  readonly reservedRange: { end: number }[];
}
interface File {
  readonly messageType: Message[];
}

/** Encodes the file descriptors. */
function describeFiles(root: Root): readonly Buffer[] {
  const described = root as unknown as { toDescriptor(syntax: string): { file: readonly File[] } };
  return described.toDescriptor('proto3').file.map((file) => {
    matchProtoc(file.messageType);
    return Buffer.from(descriptor.FileDescriptorProto.encode(file).finish());
  });
}

/**
 * protobufjs names the types of map entries differently than protoc, and includes the end of a
 * reserved range. Go clients reject the whole file for the first, and Python clients for the second.
 */
function matchProtoc(messages: readonly Message[]): void {
  for (const { field: fields, nestedType, reservedRange } of messages) {
    matchProtoc(nestedType);
    for (const range of reservedRange) range.end += 1;
    for (const entry of nestedType) {
      if (entry.options?.mapEntry !== true) continue;
      const field = defined(
        fields.find(({ typeName }) => typeName === entry.name),
        'map entry type has no field',
      );
      entry.name = entryName(field.name);
      field.typeName = entry.name;
    }
  }
}

/** For example, the entry type of `virtual_ports` is VirtualPortsEntry. */
const entryName = (field: string): string =>
  `${field.replaceAll(/(?:^|_)([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())}Entry`;
