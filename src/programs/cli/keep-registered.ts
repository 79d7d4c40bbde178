// `register --keep`: runs the registrar in the foreground and prints its events.
import {
  ClientError,
  Registrar,
  type RegisterResult,
  type RegistrarEvent,
  type RegistryClient,
  type InstanceSpec,
} from '../../client/index.ts';
import type { CliContext } from './context.ts';
import { newRequestId } from './options/client-options.ts';
import { printable } from '../../shared/text/printable.ts';

interface KeepOptions {
  /** Reserves standard output for the registry's response. */
  readonly json: boolean;
  /** Do not take over an id that is already in use. */
  readonly ifAbsent: boolean;
  /** Called once the instances are registered. */
  readonly onRegistered: (registered: RegisterResult) => void;
}

/**
 * Returns after a signal, once all instances are deregistered, or when other clients have taken
 * over every id, as in a redeployment. Throws ClientError if the registration is rejected or the
 * deregistration fails.
 */
export async function keepRegistered(
  client: RegistryClient,
  instances: readonly InstanceSpec[],
  context: CliContext,
  { json, ifAbsent, onRegistered }: KeepOptions,
): Promise<void> {
  const log = (line: string): void => (json ? context.warn(line) : context.print(line));
  const registrar = new Registrar({
    client,
    newRequestId: () => newRequestId(context),
    ifAbsent,
    report: (event) => reportEvent(event, log, (line) => context.warn(line)),
  });
  const hangup = new AbortController();
  context.onHangup(() => {
    if (!hangup.signal.aborted) context.warn('received SIGHUP, deregistering');
    hangup.abort();
  });
  const stop = AbortSignal.any([context.interruption(), hangup.signal]);
  const registered = await registrar.register(instances, stop);
  if (registered === undefined) {
    context.warn('stopped before the registry responded');
    await registrar.deregister();
    return;
  }
  onRegistered(registered);
  try {
    // If other clients take over every id, that is logged and the command succeeds. After a
    // failure, a supervisor would restart this process, which would take the ids over again.
    await registrar.renewThenDeregister(stop);
  } catch (error) {
    const except = instances.some(({ permanent }) => permanent) ? ', except permanent ones' : '';
    if (error instanceof ClientError)
      context.warn(`not deregistered: the remaining instances expire by TTL${except}`);
    throw error;
  }
}

function reportEvent(
  event: RegistrarEvent,
  log: (line: string) => void,
  warn: (line: string) => void,
): void {
  switch (event.kind) {
    case 'outage': {
      const what = event.registered ? 'heartbeat failed, retrying' : 'not registered yet, waiting';
      return warn(`${what}: ${event.error.message}`);
    }
    case 'outageOver':
      return log('heartbeats resumed');
    case 'registeredAgain':
      return log(`registered ${nameOf(event)} again, generation ${event.generation}`);
    case 'takenOver':
      return warn(`${nameOf(event)} was taken over by another client; this registration has ended`);
    case 'deregistered':
      return log(
        event.existed ? `deregistered ${nameOf(event)}` : `${nameOf(event)} was already removed`,
      );
  }
}

const nameOf = ({ instance }: { readonly instance: InstanceSpec }): string =>
  printable(instance.instance_id);
