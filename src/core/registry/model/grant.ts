// A grant: a named principal, its credential and its permissions.
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  ALL_SERVICES,
  covers,
  coversScope,
  isDnsRule,
  isReadRule,
  type RuleScope,
  type Permission,
  type Rule,
} from './access-rule.ts';
import { type View, viewOf } from './view.ts';

/** How a client authenticates as the grant's principal. */
export type Credential =
  /** Hex SHA-256 of the token. */
  | { readonly kind: 'token'; readonly digest: string }
  /** A client certificate issued to the grant's name. */
  | { readonly kind: 'certificate' }
  /** A source address in one of these CIDR ranges (10.0.0.0/8), with no other credential. */
  | { readonly kind: 'network'; readonly ranges: readonly string[] };

export interface Grant {
  /** Unique. Recorded as the actor of each change that the principal makes. */
  readonly name: string;
  /** The grant's id: the revision that created it. Never reused, even for the same name. */
  readonly number: Revision;
  /** The credential that a client must present to use this grant. */
  readonly credential: Credential;
  readonly rules: readonly Rule[];
  /** The services visible through gRPC and HTTP; undefined means all. */
  readonly view: View | undefined;
  /** Creation time (Unix). */
  readonly createdAtMs: number;
  /** Expiry time (Unix); 0 means never. Enforced by the API layer. */
  readonly expiresAtMs: number;
  /** The principal that created the grant. */
  readonly createdBy: string;
  /** The `MakeGrant.requestId` of the command that created the grant. */
  readonly requestId: string;
  /** The name of the grant that issued this one with `delegate`. */
  readonly issuer?: string | undefined;
  /** Absent if the token was never replaced. */
  readonly rotation?: Rotation | undefined;
  /** Oldest first. Absent until a change adds access, and below level 21. */
  readonly authors?: readonly Author[] | undefined;
}

/** A principal that created a grant or added access to it, and when it last did (Unix). */
export interface Author {
  readonly name: string;
  readonly atMs: number;
}

export interface Rotation {
  /** When the current token was created (Unix). */
  readonly atMs: number;
  readonly previous: readonly PreviousToken[];
}

export interface PreviousToken {
  readonly digest: string;
  /** The end of the overlap (Unix). */
  readonly expiresAtMs: number;
}

/** The earlier of two expiry times, of which 0 means never. */
export const earlierExpiry = (one: number, other: number): number =>
  one === 0 || other === 0 ? one || other : Math.min(one, other);

export const isExpired = ({ expiresAtMs }: Pick<Grant, 'expiresAtMs'>, unixMs: number): boolean =>
  expiresAtMs !== 0 && expiresAtMs <= unixMs;

/** Computes `Grant.view`: what the rules make visible through gRPC and HTTP. */
export const apiViewOf = (rules: readonly Rule[]): View | undefined =>
  viewOf(rules.filter(isReadRule));

/** The services visible through DNS; undefined means all. */
export const dnsViewOf = ({ rules }: Grant): View | undefined =>
  viewOf(rules.filter((rule) => isReadRule(rule) || isDnsRule(rule)));

/** A DNS-only grant does not authenticate a gRPC or HTTP request. */
export const isDnsOnly = ({ rules }: Grant): boolean =>
  rules.every(({ permissions }) => permissions.every((permission) => permission === 'dns'));

/** False for a grant that has only the permissions `dns` and `backup`. */
export const mayRead = ({ view }: Grant): boolean => view?.scopes.length !== 0;

export const allows = (
  { rules }: Grant,
  permission: Permission,
  namespace: string,
  service: string,
): boolean =>
  rules.some((rule) => rule.permissions.includes(permission) && covers(rule, namespace, service));

export const allowsSomeIn = (
  { rules }: Grant,
  permission: Permission,
  namespace: string,
): boolean =>
  rules.some(
    (rule) => rule.permissions.includes(permission) && coversName(rule.namespace, namespace),
  );

export const allowsAllOf = ({ rules }: Grant, permission: Permission, scope: RuleScope): boolean =>
  rules.some((rule) => rule.permissions.includes(permission) && coversScope(rule, scope));

/** Whether the grant has `operate:*`, which amounts to full access. */
export const isOperator = (grant: Grant): boolean => allowsAllOf(grant, 'operate', ALL_SERVICES);
