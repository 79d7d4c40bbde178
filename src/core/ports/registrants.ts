// The connections of self-registered instances, as the gRPC server reports them to its node.
import type { RegistrationRef } from '../registry/index.ts';

export interface Registrants {
  /**
   * Call once a registration or heartbeat of the instance is acknowledged. Any object can stand for
   * the connection. A generation of 0 means the current one.
   */
  link(connection: object, instance: RegistrationRef): void;
  /** Call when the client's side has closed the connection, but not when this node has. */
  onClientClose(connection: object): void;
}
