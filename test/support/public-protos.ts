// The public .proto files as proto-loader reads them, independently of the generated descriptors.
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';
import { PROTO_OPTIONS, PUBLIC_FILES } from '../../src/shared/schema/proto-options.ts';
import { protoDirectory } from '../../src/shared/schema/protos.ts';

let loaded: PackageDefinition | undefined;

/** rollcall.v1 and grpc.health.v1. Loaded once. */
export const publicProtos = (): PackageDefinition =>
  (loaded ??= loadSync([...PUBLIC_FILES], { ...PROTO_OPTIONS, includeDirs: [protoDirectory()] }));
