// Describes an open stream, for lists of callers, for drains and for changes of its client's grant.
import { type KeyedClient, keyedClient, type LookupApi } from '../../core/ports/callers.ts';
import type { ServiceScope, WatchUser } from '../../core/ports/watch-hub.ts';
import type { RuleScope } from '../../core/registry/index.ts';
import type { Owner } from '../../shared/scheduling/fair-limit.ts';
import type { CallContext, Caller } from './caller.ts';
import { clientOf, type Declaration } from './client-identity.ts';
import { ownerOf } from './principal.ts';

interface Stream {
  readonly api: LookupApi;
  /** The owner when the stream opened. */
  readonly owner: Owner;
  readonly scopes: WatchUser['scopes'];
  /** Default: from the client's header. */
  readonly declared?: Declaration;
}

export class StreamUser implements WatchUser {
  readonly scopes: WatchUser['scopes'];
  readonly #context: CallContext;
  readonly #caller: Caller;
  readonly #api: LookupApi;
  readonly #grant: string | undefined;
  readonly #declared: KeyedClient | undefined;

  constructor(context: CallContext, caller: Caller, { api, owner, scopes, declared }: Stream) {
    this.scopes = scopes;
    this.#context = context;
    this.#caller = caller;
    this.#api = api;
    this.#grant = owner.isAnonymous ? undefined : owner.name;
    if (declared === undefined) return;
    const { principal, address } = this.client();
    this.#declared = keyedClient({ ...declared, principal, address, api });
  }

  owner(): Owner {
    return ownerOf(this.#context, this.#caller);
  }

  client(): KeyedClient {
    return this.#declared ?? clientOf(this.#caller, this.#api, this.#grant);
  }

  peer(): string {
    return this.#caller.peer();
  }
}

export const scopesOf = ({ namespace, services }: ServiceScope): readonly RuleScope[] =>
  (services.length === 0 ? ['*'] : services).map((service) => ({ namespace, service }));
