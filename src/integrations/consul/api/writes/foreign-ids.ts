// Warns when a client deregisters an ID that only other agents have. Clients that shared one Consul
// agent could remove each other's services, and here their request succeeds without effect.
import { instanceIdOf } from '../../../../shared/model/consul/names.ts';
import type { ConsulContext } from '../route.ts';
import { isRegisteredBy, type Owner } from './lookup.ts';

const WARNING_INTERVAL_MS = 60_000;

/** Searches in the background, for one ID at a time, so the response reveals no hidden service. */
export function foreignIdWarner({
  node,
  clock,
  log,
}: ConsulContext): (owner: Owner, id: string) => void {
  let nextSearchMs = Number.NEGATIVE_INFINITY;
  return ({ namespace, agent }, id) => {
    if (clock.now() < nextSearchMs) return;
    nextSearchMs = clock.now() + WARNING_INTERVAL_MS;
    const agents = node.registry.agents.names(namespace)[Symbol.iterator]();
    node.slicer.schedule((shouldYield) => {
      for (let next = agents.next(); next.done !== true; next = agents.next()) {
        const record = node.registry.get(namespace, instanceIdOf(id, next.value));
        if (record !== undefined && next.value !== agent && isRegisteredBy(next.value, record)) {
          log.warn(
            { event: 'consul_id_elsewhere', namespace, agent, instanceId: record.instanceId },
            'a client deregistered a Consul service ID that only other addresses have registered, ' +
              'and nothing was removed; if the clients shared one agent, set --consul-agents one',
          );
          return false;
        }
        if (shouldYield()) return true;
      }
      nextSearchMs = Number.NEGATIVE_INFINITY;
      return false;
    }, 'job');
  };
}
