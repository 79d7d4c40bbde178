// Finds the only visible service at each address, to guess the name of a client without one.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { canonicalIp } from '../../../shared/model/routing/endpoint.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import {
  decodeEndpoint,
  type ListPosition,
  type RuleScope,
  selectAll,
  type View,
} from '../../registry/index.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'registry' | 'slicer'>;

/** The value is undefined for an address with several services. */
export type ServicesByHost = ReadonlyMap<string, RuleScope | undefined>;

const PAGE = { count: 256, bytes: 1 << 20 };
/** Reusing a scan for a time in proportion to its size keeps scans below 1 % of the CPU. */
const REUSE_MS_PER_INSTANCE = 0.5;

export class HostServices {
  readonly #node: Context;
  #scan:
    | {
        viewKey: string | undefined;
        revision: number;
        untilMs: number;
        result: Promise<ServicesByHost>;
      }
    | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  get(view: View | undefined): Promise<ServicesByHost> {
    const { registry, clock, slicer } = this.#node;
    const { revision, instanceCount } = registry;
    const viewKey = view?.key;
    const last = this.#scan?.viewKey === viewKey ? this.#scan : undefined;
    if (last && (last.revision === revision || clock.now() < last.untilMs)) return last.result;
    const reuseMs = instanceCount > PAGE.count ? instanceCount * REUSE_MS_PER_INSTANCE : 0;
    this.#scan = {
      viewKey,
      revision,
      untilMs: clock.now() + reuseMs,
      result: slicer.run(this.#read(view)),
    };
    return this.#scan.result;
  }

  *#read(view: View | undefined): Steps<ServicesByHost> {
    const hosts = new Map<string, RuleScope | undefined>();
    const selector = { ...selectAll('*'), view };
    let after: ListPosition | undefined;
    do {
      const { records, more } = this.#node.registry.list(selector, after, PAGE);
      for (const { namespace, serviceName: service, instanceId, encoded } of records) {
        if (isCopyId(instanceId) || service === NODE_SERVICE) continue;
        const host = canonicalIp(decodeEndpoint(encoded).host);
        if (host === undefined) continue;
        const known = hosts.get(host);
        if (!hosts.has(host)) hosts.set(host, { namespace, service });
        else if (known?.service !== service || known.namespace !== namespace)
          hosts.set(host, undefined);
      }
      after = more ? records.at(-1) : undefined;
      yield records.length;
    } while (after !== undefined);
    return hosts;
  }
}
