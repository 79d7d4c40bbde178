// Warns if an ordinary `run` has registered an instance of a service with one active instance.
import type { InstanceSpec, RegistryClient } from '../../../client/index.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { printable } from '../../../shared/text/printable.ts';
import { activeId, isActiveLease } from '../../../shared/model/election.ts';
import { bestEffort } from '../best-effort.ts';

/** A watch for each instance would cost a large fleet more than a rare local read. */
const POLL_MS = 60_000;

/** Resolves after one warning, or once `stop` is aborted. Failed calls are not logged. */
export async function warnOfElection(
  client: RegistryClient,
  instances: readonly InstanceSpec[],
  log: (line: string) => void,
  stop: AbortSignal,
): Promise<void> {
  const services = new Map(instances.map((one) => [`${one.namespace}/${one.service_name}`, one]));
  for (; !stop.aborted; await client.runtime.sleep(POLL_MS, stop)) {
    for (const { namespace = '', service_name: name = '' } of services.values()) {
      const found = await bestEffort(() =>
        client.getInstance(
          { namespace, instance_id: activeId(name), read: { consistency: 'STALE' } },
          { signal: stop },
        ),
      );
      if (!found?.instance || !isActiveLease(found.instance)) continue;
      return log(
        printable(
          `warning: ${name} has an active instance at ${instanceAddress(found.instance)}, and this program runs beside it, outside the election: add --single, or stop it`,
        ),
      );
    }
  }
}
