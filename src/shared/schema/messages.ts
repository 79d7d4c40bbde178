// Types that look up messages and RPCs by name in the generated code, and `Message`, the
// representation of a response inside the server.
import type { MessageTypeDefinition, MethodDefinition } from '@grpc/proto-loader';
import type { CamelCase } from '../text/camel-case.ts';
import type { ProtoGrpcType as AccessPackage } from './gen/access.ts';
import type { ProtoGrpcType as ClusterPackage } from './gen/cluster.ts';
import type { ProtoGrpcType as HealthPackage } from './gen/health.ts';
import type { ProtoGrpcType as RegistryPackage } from './gen/registry.ts';
import type { ProtoGrpcType as RoutingPackage } from './gen/routing.ts';

type V1 = (RegistryPackage & ClusterPackage & AccessPackage & RoutingPackage)['rollcall']['v1'];
type Definitions = V1 & HealthPackage['grpc']['health']['v1'];

/** The generated type of each public message, by its name without the package. */
export type Protos = {
  [Name in keyof Definitions as Definitions[Name] extends { serialize: unknown }
    ? Name
    : never]: Definitions[Name] extends MessageTypeDefinition<infer Proto, infer _> ? Proto : never;
};

type Methods = V1['Registry']['service'] &
  V1['Cluster']['service'] &
  V1['Access']['service'] &
  V1['Definitions']['service'];

/** The generated request and response types of each rollcall.v1 RPC, by method name. */
export type Rpcs = {
  [Name in keyof Methods as string extends Name
    ? never
    : Name]: Methods[Name] extends MethodDefinition<
    infer Request,
    infer Response,
    infer _Request,
    infer _Response
  >
    ? { request: Request; response: Response }
    : never;
};

/**
 * A response as a handler returns it: camelCase names, 64-bit integers as numbers, enums as
 * lower-case names, and each Instance as its stored bytes. `Long` is the type of 64-bit integers.
 * It may include null for a number that the client may not see, which JSON reports as null and
 * protobuf as 0.
 */
export type Message<Proto, Long = number> = {
  readonly [Name in keyof Required<Proto> as CamelCase<Name>]: Value<Required<Proto>[Name], Long>;
};

/** The generated types accept a number or a string for 64-bit integers and for enums. */
type Value<Field, Long> = [number | string] extends [Field]
  ? Long
  : [Uint8Array | string] extends [Field]
    ? Uint8Array
    : [0] extends [Field]
      ? NumberOrEnum<Field>
      : [Field] extends [string | boolean]
        ? Field
        : Embedded<Field, Long>;

type NumberOrEnum<Field> = number extends Field ? number : Lowercase<Extract<Field, string>>;

type Embedded<Field, Long> = Field extends null
  ? undefined
  : Field extends (infer Item)[]
    ? readonly Value<Item, Long>[]
    : string extends keyof Field
      ? Readonly<Record<string, Value<Field[keyof Field], Long>>>
      : keyof Protos['Instance'] extends keyof Field
        ? Uint8Array
        : Message<Field, Long>;

export type MessageOf<Name extends keyof Protos, Long = number> = Message<Protos[Name], Long>;
