// Resolves the resource names of one stream to services, ports and call policies.
import { type CallPolicy, NO_POLICY } from '../../shared/model/routing/call-policy.ts';
import { parseXdsDnsName, parseXdsName, type XdsTarget } from '../../shared/model/xds/xds-name.ts';
import type { Subscription } from '../../core/ports/watch-hub.ts';
import { canSee, type Definition, type Grant, type View } from '../../core/registry/index.ts';
import type { CallContext } from '../../api/auth/caller.ts';
import { readDenial } from '../../api/auth/read-denial.ts';

interface Events {
  /** Names may now resolve differently. */
  readonly onChange: () => void;
  readonly onInvalidName: (name: string) => void;
}

export class NameResolver {
  readonly #context: CallContext;
  readonly #events: Events;
  readonly #unsubscribe: () => void;
  #svcNamespace: Subscription | undefined;

  constructor(context: CallContext, events: Events) {
    this.#context = context;
    this.#events = events;
    this.#unsubscribe = context.node.watches.onDefinitionChange(events.onChange);
  }

  /** Undefined if the name is invalid or the service is hidden. */
  targetOf(name: string, view: View | undefined): XdsTarget | undefined {
    const target = this.parse(name, view);
    if (target === undefined) this.#events.onInvalidName(name);
    if (target === undefined || !canSee(view, target.namespace, target.service)) return undefined;
    if (target.portName !== '') return target;
    const number = Number(name.split(':')[1]);
    const mapped = this.#definitionOf(target)?.ports.find(
      ({ port }, at) => at > 0 && port === number,
    );
    return mapped ? { ...target, portName: mapped.name } : target;
  }

  /** The denial for a service that the grant may not read. */
  denialOf(name: string, grant: Grant | undefined): Error | undefined {
    const target = grant?.view && this.parse(name, grant.view);
    return target && readDenial(grant, { ...target, services: [target.service] });
  }

  policyOf(name: string, view: View | undefined): CallPolicy {
    const target = this.targetOf(name, view);
    const definition = target && this.#definitionOf(target);
    if (target === undefined || definition?.callPolicy === undefined) return NO_POLICY;
    const isMainPort = target.portName === '' || target.portName === definition.ports[0]?.name;
    return isMainPort ? definition.callPolicy : { ...definition.callPolicy, protocol: '' };
  }

  close(): void {
    this.#unsubscribe();
    this.#svcNamespace?.close();
  }

  #definitionOf({ namespace, service }: XdsTarget): Definition | undefined {
    return this.#context.node.registry.definitions.get(namespace, service)?.definition;
  }

  /** `a.b.svc` is a DNS name, unless a namespace that is named `svc` has the service `b`. */
  parse(name: string, view: View | undefined): XdsTarget | undefined {
    const { node, dnsZone } = this.#context;
    const [short, dns] = [parseXdsName(name), parseXdsDnsName(name, dnsZone)];
    if (short === undefined || dns === undefined) return short ?? dns;
    const { namespace, service } = short;
    const { onChange } = this.#events;
    this.#svcNamespace ??= node.watches.subscribe(
      { namespace, services: [] },
      { changed: onChange, reset: onChange },
    );
    return canSee(view, namespace, service) && node.registry.countOf(namespace, service) > 0
      ? short
      : dns;
  }
}
