// Typed gRPC client constructors for the public .proto files, used by the SDK and the CLI.
import { loadPackageDefinition } from '@grpc/grpc-js';
import type { ProtoGrpcType as AccessPackage } from './gen/access.ts';
import type { ProtoGrpcType as ClusterPackage } from './gen/cluster.ts';
import type { ProtoGrpcType as RegistryPackage } from './gen/registry.ts';
import type { ProtoGrpcType as RoutingPackage } from './gen/routing.ts';
import { publicProtos } from './protos.ts';

export interface ClientConstructors {
  readonly Registry: RegistryPackage['rollcall']['v1']['Registry'];
  readonly Cluster: ClusterPackage['rollcall']['v1']['Cluster'];
  readonly Access: AccessPackage['rollcall']['v1']['Access'];
  readonly Definitions: RoutingPackage['rollcall']['v1']['Definitions'];
}

let constructors: ClientConstructors | undefined;

/**
 * Messages are plain objects as typed in src/shared/schema/gen: snake_case fields, 64-bit numbers
 * as strings and enums as names.
 */
export function clientConstructors(): ClientConstructors {
  if (constructors === undefined) {
    const loaded = loadPackageDefinition(publicProtos()) as unknown as RegistryPackage &
      ClusterPackage &
      AccessPackage &
      RoutingPackage;
    constructors = loaded.rollcall.v1;
  }
  return constructors;
}
