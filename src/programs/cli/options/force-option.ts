// `--force`, and the check that tells a command whether it would leave a service without traffic.
import type { RegistryClient } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { lastInstanceNotice } from '../../../shared/model/lifecycle/last-instance.ts';
import { emptiedText } from '../../../shared/model/health/protection.ts';
import type { Target } from '../batch.ts';
import { bestEffort } from '../best-effort.ts';
import { type CliContext, CommandFailed } from '../context.ts';

export const FORCE_HELP = 'proceed even if no instance is left for a protected service';

/** The preview only adds detail, so it must not delay the command for long. */
const PREVIEW_MS = 1000;

async function emptiedBy(client: RegistryClient, targets: readonly Target[]) {
  const instances = targets.map(({ namespace, instance_id }) => ({ namespace, instance_id }));
  const preview = await bestEffort(() =>
    client.definitions.previewRemoval(
      { instances, read: { consistency: 'STALE' } },
      { timeoutMs: PREVIEW_MS },
    ),
  );
  return preview?.services ?? [];
}

/** Names the protected services whose traffic goes only to the target, or returns ''. */
export async function servedOnlyBy(client: RegistryClient, target: Target): Promise<string> {
  const services = (await emptiedBy(client, [target])).filter((one) => one.protected);
  return printable(services.map(({ namespace, name }) => `${namespace}/${name}`).join(', '));
}

/** For a drain that the guard lets pass: reports what callers will see. */
export async function warnOfLastDrain(
  client: RegistryClient,
  target: Target,
  context: CliContext,
): Promise<void> {
  const services = await servedOnlyBy(client, target);
  if (services === '') return;
  const { namespace, instance_id } = target;
  const found = await bestEffort(() =>
    client.getInstance(
      { namespace, instance_id, read: { consistency: 'STALE' } },
      { timeoutMs: PREVIEW_MS },
    ),
  );
  const { level, text } = lastInstanceNotice(
    printable(instance_id),
    services,
    found?.instance ?? {},
  );
  context.warn(`rollcall: ${level === 'warn' ? 'warning: ' : ''}${text}`);
}

/**
 * Throws if taking the targets out of rotation would empty a protected service, before anything is
 * changed. Warns of any other service that it empties. The registry checks each change again.
 */
export async function checkRemoval(
  client: RegistryClient,
  targets: readonly Target[],
  force: boolean,
  context: CliContext,
): Promise<void> {
  const services = (await emptiedBy(client, targets)).map((one) => ({
    isRejected: one.protected && !force,
    text: printable(emptiedText({ ...one, instanceIds: one.instance_ids })),
  }));
  const rejected = services.filter(({ isRejected }) => isRejected).map(({ text }) => text);
  if (rejected.length > 0) {
    throw new CommandFailed(
      `protected: no instance would be left for ${rejected.join('; ')}: nothing was changed. Add instances first, or use --force`,
      EXIT.failed,
    );
  }
  for (const { text } of services)
    context.warn(`rollcall: warning: no instance will be left for ${text}`);
}
