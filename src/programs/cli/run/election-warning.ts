// Detects that an ordinary `run` is used for a service with one active instance.
import type { CallContext, InstanceSpec, RegistryClient } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { printable } from '../../../shared/text/printable.ts';
import { activeId, isActiveLease } from '../../../shared/model/election/election.ts';
import { bestEffort } from '../best-effort.ts';
import { CommandFailed } from '../context.ts';

/** A watch for each instance would cost a large fleet more than a rare local read. */
const POLL_MS = 60_000;
/** The longest time for which a registry that does not respond delays the program. */
export const START_CHECK_MS = 500;

/** Throws CommandFailed if a service has an active instance. A failed or late read does not. */
export async function rejectIfElected(
  client: RegistryClient,
  instances: readonly InstanceSpec[],
): Promise<void> {
  const done = new AbortController();
  const { signal } = done;
  const found = await Promise.race([
    findActive(client, instances, () => {
      // Without retries, a registry that refuses connections causes no wait.
      const last = new AbortController();
      let attempts = 0;
      const precondition = (): Promise<boolean> => {
        if (++attempts >= client.endpoints.length) last.abort();
        return Promise.resolve(!signal.aborted);
      };
      return { signal, stopRetries: AbortSignal.any([signal, last.signal]), precondition };
    }),
    client.runtime.sleep(START_CHECK_MS, signal),
  ]).finally(() => done.abort());
  if (typeof found !== 'string') return;
  const remedy = 'add --single, or first stop all its processes that have that flag';
  throw new CommandFailed(`${found}, so the program was not started: ${remedy}`, EXIT.failed);
}

/** Resolves after one warning, or once `stop` is aborted. Failed calls are not logged. */
export async function warnOfElection(
  client: RegistryClient,
  instances: readonly InstanceSpec[],
  log: (line: string) => void,
  stop: AbortSignal,
): Promise<void> {
  for (; !stop.aborted; await client.runtime.sleep(POLL_MS, stop)) {
    const found = await findActive(client, instances, () => ({ signal: stop }));
    if (found === undefined) continue;
    return log(
      `warning: ${found}, and this program runs beside it, outside the election: add --single, or stop it`,
    );
  }
}

/** Describes the first active instance of the services, if there is one. */
async function findActive(
  client: RegistryClient,
  instances: readonly InstanceSpec[],
  newContext: () => CallContext,
): Promise<string | undefined> {
  const services = new Map(instances.map((one) => [`${one.namespace}/${one.service_name}`, one]));
  for (const { namespace = '', service_name: name = '' } of services.values()) {
    const found = await bestEffort(() =>
      client.getInstance(
        { namespace, instance_id: activeId(name), read: { consistency: 'STALE' } },
        newContext(),
      ),
    );
    if (found?.instance && isActiveLease(found.instance))
      return printable(`${name} has an active instance at ${instanceAddress(found.instance)}`);
  }
  return undefined;
}
