/** Fully qualified names of the gRPC services that a node offers to clients. */
export const serviceNames = {
  registry: 'rollcall.v1.Registry',
  cluster: 'rollcall.v1.Cluster',
  access: 'rollcall.v1.Access',
  definitions: 'rollcall.v1.Definitions',
  health: 'grpc.health.v1.Health',
} as const;

export type ServiceName = (typeof serviceNames)[keyof typeof serviceNames];
