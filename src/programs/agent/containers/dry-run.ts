// The records that the agent would register for the engine's containers.
import { ClientError } from '../../../client/index.ts';
import type { Engine } from '../../../integrations/docker/engine.ts';
import { isMeantToRegister, withLabelName } from '../../../integrations/docker/labels.ts';
import type { Limits } from '../../../shared/config/limits.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { HostService } from '../host-service.ts';
import { checkBatch } from '../registry-rules.ts';
import type { SyncContext } from '../service-sync.ts';
import { type ContainerSettings, recordOf, recordSettings } from './container-record.ts';

/** Logs why a container has no record. Rejects with ClientError if the engine is unavailable. */
export async function plannedServices(
  engine: Engine,
  base: ContainerSettings,
  limits: Limits,
  log: SyncContext['log'],
): Promise<readonly HostService[]> {
  const { signal } = new AbortController();
  const services: HostService[] = [];
  try {
    await engine.connect(signal);
    const settings = recordSettings(engine, await engine.info(signal), base);
    const list = await engine.list(signal);
    settings.project?.update(list);
    for (const { id, labels } of list.values()) {
      if (!isMeantToRegister(labels)) continue;
      const container = await engine.inspect(id);
      if (container === undefined) continue;
      const record = await recordOf(container, settings);
      const subject = `container ${container.name}`;
      const reason = record.kind === 'service' ? rejection(record.service, limits) : record.reason;
      if (reason !== undefined) log('warn', 'container-skipped', `${subject}: skipped: ${reason}`);
      if (reason !== undefined || record.kind !== 'service') continue;
      const { warning } = record;
      if (warning !== '') log('warn', 'container-warning', `${subject}: ${warning}`);
      services.push({ ...record.service, checks: record.service.checks.slice(1) });
    }
  } catch (cause) {
    throw new ClientError(engine.describeFailure(cause), {
      fate: 'retry',
      status: 'UNAVAILABLE',
      cause,
    });
  }
  return services;
}

function rejection(service: HostService, limits: Limits): string | undefined {
  try {
    checkBatch(service.file, [service], limits);
    return undefined;
  } catch (error) {
    return withLabelName(messageOf(error).replace(`${service.file}: `, ''));
  }
}
