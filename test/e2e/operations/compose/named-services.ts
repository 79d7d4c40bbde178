// A Compose project with four services that return their names on the same port, and a caller that
// records each response, by DNS and through `rollcall proxy`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';

export const SERVICES: readonly string[] = ['payment', 'mail', 'cart', 'search'];

/** The path by Compose's own names, which does not use the registry. */
export const CONTROL = 'control';

export interface Call {
  /** The path (`dns`, `proxy` or `control`) and the service, as in `dns/mail`. */
  readonly route: string;
  readonly outcome: 'right' | 'wrong' | 'failed';
  /** The call began before a container of its service stopped, and the responder started after that. */
  readonly wasInFlight: boolean;
  /** The time, the route and the response. */
  readonly line: string;
}

const URLS = SERVICES.flatMap((name, n): readonly (readonly [route: string, url: string])[] => [
  [`dns/${name}`, `http://${name}.default.svc.cluster.local/`],
  [`proxy/${name}`, `http://proxy:${8000 + n}/`],
  [`${CONTROL}/${name}`, `http://${name}/`],
]);
export const ROUTES: readonly string[] = URLS.map(([route]) => route);

const UPTIME = '$$(cat /proc/uptime)';
const CALLER = `call() {
  while sleep 0.2; do
    read -r time _ </proc/uptime
    echo "$time $1 $(timeout 5 wget -qO- "$2" 2>/dev/null)" >>/calls
  done
}
trap exit TERM
${URLS.map(([route, url]) => `call ${route} ${url} &`).join('\n')}
wait`;

/** The Compose service of a server that returns `text` on port 80. */
export const serverOf = (text: string, delaySeconds = 0, onStop = ''): object => ({
  image: 'busybox:1.37',
  command: [
    'sh',
    '-c',
    `trap '${onStop}exit' TERM; echo ${text} >/tmp/index.html; (sleep ${delaySeconds}; httpd -f -h /tmp) & wait`,
  ],
});

export const labelsOf = (name: string): Readonly<Record<string, string>> => ({
  'rollcall.service': name,
  'rollcall.port': '80',
});

export function writeProject(directory: string, overlays: readonly string[]): void {
  const restart = 'unless-stopped';
  const listeners = SERVICES.map((name, n) => `--service ${name} --listen 0.0.0.0:${8000 + n}`);
  const services = {
    ...Object.fromEntries(
      SERVICES.map((name) => [
        name,
        {
          ...serverOf(`${name} ${UPTIME}`, 0, `echo ${name} ${UPTIME} >>/stops; `),
          restart,
          labels: labelsOf(name),
          volumes: ['./stops:/stops'],
        },
      ]),
    ),
    proxy: {
      image: '${ROLLCALL_IMAGE}',
      restart,
      command: `proxy --http ${listeners.join(' ')}`,
      environment: { ROLLCALL_ENDPOINTS: 'n1:7400,n2:7410,n3:7420' },
    },
    caller: {
      image: 'busybox:1.37',
      restart,
      dns: '10.74.0.53',
      command: ['sh', '-c', CALLER.split('$').join('$$')],
      volumes: ['./calls:/calls'],
    },
  };
  const path = ['stack', ...overlays].map((name) =>
    join(repositoryRoot(), `cluster/compose/${name}.yml`),
  );
  const include = [{ path }];
  writeFileSync(join(directory, 'compose.yaml'), JSON.stringify({ include, services }));
  for (const file of ['calls', 'stops']) writeFileSync(join(directory, file), '');
}

const linesOf = (path: string): readonly string[] =>
  readFileSync(path, 'utf8').split('\n').slice(0, -1);

export function readCalls(directory: string): readonly Call[] {
  const lines = linesOf(join(directory, 'calls'));
  const stops = linesOf(join(directory, 'stops')).map((line) => line.split(' '));
  return lines.map((line) => {
    const [time, route = '', response, startTime] = line.split(' ');
    const wasInFlight = stops.some(
      ([name, stopTime]) =>
        route.endsWith(`/${name}`) &&
        Number(time) <= Number(stopTime) &&
        Number(stopTime) <= Number(startTime),
    );
    const call = { route, line, wasInFlight };
    if (!response) return { ...call, outcome: 'failed' };
    return { ...call, outcome: route.endsWith(`/${response}`) ? 'right' : 'wrong' };
  });
}
