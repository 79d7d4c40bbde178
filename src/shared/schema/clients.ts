// Typed gRPC client constructors for the public .proto files, used by the SDK and the CLI.
import { makeClientConstructor } from '@grpc/grpc-js';
import type { ProtoGrpcType as AccessPackage } from './gen/access.ts';
import type { ProtoGrpcType as ClusterPackage } from './gen/cluster.ts';
import type { ProtoGrpcType as RegistryPackage } from './gen/registry.ts';
import type { ProtoGrpcType as RoutingPackage } from './gen/routing.ts';
import { serviceDefinition } from './service-definitions.ts';

export interface ClientConstructors {
  readonly Registry: RegistryPackage['rollcall']['v1']['Registry'];
  readonly Cluster: ClusterPackage['rollcall']['v1']['Cluster'];
  readonly Access: AccessPackage['rollcall']['v1']['Access'];
  readonly Definitions: RoutingPackage['rollcall']['v1']['Definitions'];
}

const SERVICES = ['Registry', 'Cluster', 'Access', 'Definitions'];

let constructors: ClientConstructors | undefined;

/**
 * Messages are plain objects as typed in src/shared/schema/gen: snake_case fields, 64-bit numbers
 * as strings and enums as names.
 */
export function clientConstructors(): ClientConstructors {
  constructors ??= Object.fromEntries(
    SERVICES.map((name) => [name, makeClientConstructor(serviceDefinition(name), name)]),
  ) as unknown as ClientConstructors;
  return constructors;
}
