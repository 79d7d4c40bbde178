// Logs proxy events as text or JSON lines.
import { formatAddress } from '../../../shared/net/address/address.ts';
import { errorCode, messageOf } from '../../../shared/lib/errors.ts';
import { jsonText } from '../../../shared/text/json-text.ts';
import type { ProxyEvent, RouteName } from '../../proxy/events.ts';
import type { CliContext } from '../context.ts';
import { listenProblem } from '../../server/listen-check.ts';
import { printable } from '../../../shared/text/printable.ts';

export interface ProxyLog {
  readonly report: (event: ProxyEvent) => void;
  /** `event` and `fields` appear only in JSON output; `text` is the human-readable message. */
  write(level: Level, event: string, text: string, fields?: object): void;
}

export type Level = 'info' | 'warn';

export function proxyLog(context: CliContext, json: boolean): ProxyLog {
  const write = (level: Level, event: string, text: string, fields: object = {}): void => {
    const time = new Date(context.runtime.unixNow()).toISOString();
    if (json) context.print(jsonText({ time, level, event, ...fields, msg: text }));
    else if (level === 'warn') context.warn(printable(text));
    else context.print(printable(text));
  };
  const report = (event: ProxyEvent): void => {
    const { kind } = event;
    if (kind === 'full') {
      return write(
        'warn',
        kind,
        `limit of ${event.limit} connections reached: new connections are closed`,
      );
    }
    const { route } = event;
    const name = nameOf(route);
    if (kind === 'served-again') return write('info', kind, `${name} is available again`, route);
    if (kind === 'failing') {
      return write('warn', kind, `${name} cannot be served: ${messageOf(event.error)}`, route);
    }
    const address = formatAddress(event.at);
    const fields = { ...route, address };
    if (kind === 'listening') return write('info', kind, `${address} forwards to ${name}`, fields);
    if (kind === 'closed') return write('info', kind, `${address} is closed`, fields);
    const problem = `${address} ${listenProblem(event.error)}${loopbackHint(event.error, event.at.host)}`;
    write('warn', kind, `${name} is not served, retrying: ${problem}`, fields);
  };
  return { report, write };
}

/** Formats a route: `payment`, `payment:metrics` (named port) or `payment in shop` (namespace). */
function nameOf({ namespace, service, port }: RouteName): string {
  if (service === '*') {
    return `every service${namespace === '*' ? '' : ` in namespace ${namespace}`} by host name`;
  }
  const where = namespace === 'default' ? '' : ` in ${namespace}`;
  return `${service}${port === undefined ? '' : `:${port}`}${where}`;
}

/** Linux routes all of 127.0.0.0/8 to loopback; macOS needs an alias for each extra address. */
function loopbackHint(error: unknown, host: string): string {
  const isMissing = errorCode(error) === 'EADDRNOTAVAIL';
  if (!isMissing || !host.startsWith('127.')) return '';
  return `: add the address, for example with "sudo ifconfig lo0 alias ${host}" on macOS, or use --service and --listen`;
}
