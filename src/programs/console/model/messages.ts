// The /v1 responses that the console reads, derived from the generated types.
import type { FieldName } from '../../../shared/model/instance/instance-fields.ts';
import type { Definition__Output } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { ExplainResponse__Output } from '../../../shared/schema/gen/rollcall/v1/ExplainResponse.ts';
import type { GetInstanceResponse__Output } from '../../../shared/schema/gen/rollcall/v1/GetInstanceResponse.ts';
import type { HistoryResponse__Output } from '../../../shared/schema/gen/rollcall/v1/HistoryResponse.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { StatusResponse__Output } from '../../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

/** The JSON form of a message: enums are in lower case, and 64-bit integers are strings. */
type Json<T> = T extends string
  ? string extends T
    ? string
    : Lowercase<Exclude<T, `${string}UNSPECIFIED`>>
  : T extends (infer Item)[]
    ? readonly Json<Item>[]
    : T extends object
      ? Fields<Omit<T, Added>> &
          Partial<Fields<Pick<T, string extends keyof T ? never : Added & keyof T>>>
      : T;
type Fields<T> = {
  readonly [Name in keyof T]: Json<Name extends AlwaysSet ? NonNullable<T[Name]> : T[Name]>;
};
type AlwaysSet = 'instance' | 'change' | 'status';

/** During a rolling upgrade, an older node omits the instance fields of newer command levels. */
type Added = FieldName<{ level: number }>;

export type Instance = Json<Instance__Output>;
export type Status = Instance['status'];
export type HealthCheck = Instance['checks'][number];
export type InstanceResponse = Json<GetInstanceResponse__Output>;
export type CheckResult = InstanceResponse['checks'][number];
export type Definition = Json<Definition__Output>;
export type WatchMessage = Json<WatchResponse__Output>;
export type Explanation = Json<ExplainResponse__Output>;
export type History = Json<HistoryResponse__Output>;
export type HistoryEntry = History['entries'][number];
export type DefinitionChange = History['definition_changes'][number];

/** Null for a client without read access to everything. */
type Withheld = 'instances' | 'watches' | 'checked_instances';
export type NodeStatus = Omit<Json<StatusResponse__Output>, Withheld> &
  Readonly<Record<Withheld, string | null>>;
