// Reports a completed start to systemd, for units with Type=notify and NotifyAccess=all.
import { messageOf } from '../../shared/lib/errors.ts';

/** Runs systemd's own tool, because Node has no Unix datagram sockets. Never rejects. */
export async function notifyStarted(
  environment: Readonly<Record<string, string | undefined>>,
  warn: (message: string) => void,
): Promise<void> {
  if (!environment['NOTIFY_SOCKET']) return;
  const onEnd = (error: unknown): void => {
    if (error !== null) warn(`could not report the start to systemd: ${messageOf(error)}`);
  };
  await import('node:child_process')
    .then(({ execFile }) => execFile('systemd-notify', ['--ready'], { env: environment }, onEnd))
    .catch(onEnd);
}
