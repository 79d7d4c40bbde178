// Describes a watch, so that a change of its client's grant can report it.
import type { ServiceScope, WatchUser } from '../../core/ports/watch-hub.ts';
import type { RuleScope } from '../../core/registry/index.ts';
import type { CallContext, Caller } from './caller.ts';
import { ownerOf } from './principal.ts';

export const watchUser =
  (context: CallContext, caller: Caller, scopes: () => Iterable<RuleScope>): WatchUser =>
  () => ({ owner: ownerOf(context, caller), from: caller.origin().from, scopes: scopes() });

export const scopesOf = ({ namespace, services }: ServiceScope): readonly RuleScope[] =>
  (services.length === 0 ? ['*'] : services).map((service) => ({ namespace, service }));
