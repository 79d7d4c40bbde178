// Decoded but unvalidated requests, shared by all APIs and derived from the generated types. The
// other modules in this folder turn them into commands and selectors.
import { type Revision, revision } from '../../shared/lib/ids.ts';
import type { RegisterItem } from '../../core/registry/index.ts';
import type { Protos } from '../../shared/schema/messages.ts';
import type { CamelCase } from '../../shared/text/camel-case.ts';
import type { InstanceInput } from '../../shared/model/instance/instance-rules.ts';

/**
 * A request as a handler receives it: camelCase names, enums as numbers, and absent fields as 0, ''
 * or empty. An absent message field is undefined, except for `read`, which gets the default read
 * options.
 */
export type Input<Proto> = {
  readonly [Name in keyof Required<Proto> as CamelCase<Name>]: Name extends 'read'
    ? ReadInput
    : Value<Required<Proto>[Name], Name extends `${string}_ms` ? number : Revision>;
};

/** `Long` is the type of a 64-bit integer: milliseconds or a revision. */
type Value<Field, Long> = [number | string] extends [Field]
  ? Long
  : [Field] extends [string] | [boolean]
    ? Field
    : [Field] extends [number | string]
      ? number
      : Embedded<Field, Long>;

type Embedded<Field, Long> = Field extends null
  ? undefined
  : Field extends (infer Item)[]
    ? readonly (Value<Item, Long> | Validated<Item>)[]
    : string extends keyof Field
      ? ReadonlyMap<string, Value<Field[keyof Field], Long>>
      : Is<Field, 'Instance'> extends true
        ? InstanceInput
        : Is<Field, 'Member'> extends true
          ? MemberInput
          : Input<Field>;

type Is<Field, Name extends keyof Protos> = keyof Protos[Name] extends keyof Field ? true : false;

/** The decoder's fast path validates the instances of a batch as it reads them. */
type Validated<Item> = Is<Item, 'Instance'> extends true ? RegisterItem : never;

export type InputOf<Name extends keyof Protos> = Input<Protos[Name]>;

/** Lets code that builds an input leave out fields that are rarely set. */
type Optional<T, Name extends keyof T> = Omit<T, Name> & Partial<Pick<T, Name>>;

/** AddMemberRequest.member, without the fields that the call ignores. */
export type MemberInput = Omit<InputOf<'Member'>, 'learner' | 'httpAddress' | 'replica'>;

export type RegisterInput = Optional<InputOf<'RegisterRequest'>, 'selfRegistered'>;
export type RegisterBatchInput = Optional<InputOf<'RegisterBatchRequest'>, 'selfRegistered'>;
export type DrainInput = InputOf<'Drain'>;
export type DeregisterInput = Optional<InputOf<'DeregisterRequest'>, 'keepLast'>;
export type SetStatusInput = Optional<InputOf<'SetStatusRequest'>, 'force' | 'keepLast'>;
export type BeatInput = Optional<InputOf<'Beat'>, 'selfRegistered'>;
export type ReadInput = InputOf<'ReadOptions'>;
export type SelectorInput = InputOf<'Selector'>;
export type WatchInput = Optional<
  InputOf<'WatchRequest'>,
  'partial' | 'requireCurrent' | 'requireRead' | 'progressIntervalMs'
>;
export type CreateGrantInput = Optional<
  InputOf<'CreateGrantRequest'>,
  'expiresAtMs' | 'adoptedSecret'
>;
export type ChangeGrantInput = Optional<InputOf<'ChangeGrantRequest'>, 'expiresAtMs'>;

/** Default read options: linearizable, with no minimum revision. */
export const defaultRead: ReadInput = {
  consistency: 0,
  minRevision: revision(0),
  maxStalenessMs: 0,
  atRevision: revision(0),
};

/** The default selector: everything in the namespace "default". */
export const defaultSelector: SelectorInput = {
  namespace: '',
  services: [],
  healthyOnly: false,
  tags: [],
  metadata: new Map(),
  zone: '',
  region: '',
  version: '',
  statuses: [],
};
