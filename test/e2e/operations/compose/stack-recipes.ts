// Tests the recipes of docs/operations/compose.md for several projects, gateways and one node.
import { expect } from 'vitest';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { labelsOf, serverOf } from './named-services.ts';
import { bootHost, type PrivateProject } from './private-projects.ts';
import { POLLING } from './stack.ts';
import type { Trial } from './trial.ts';

const UP = 'docker compose up -d';
const SHARED = { networks: ['default', 'rollcall'] };
const nameOf = (service: string, namespace = 'default'): string =>
  `${service}.${namespace}.svc.cluster.local`;

/** The distinct responses to concurrent requests from the service `shop`. */
async function responses({ shell }: PrivateProject, host: string): Promise<string> {
  const script = `for _ in $(seq 10); do timeout 10 wget -qO- http://${host}/ || echo failed & done; wait`;
  const output = await shell(`docker compose exec -T shop sh -c '${script}'`);
  return [...new Set(output.trim().split('\n'))].join();
}

/** An nginx that exits unless `host` resolves when it starts. */
const gatewayTo = (host: string): object => ({
  command: [
    'sh',
    '-c',
    `echo 'server { location / { proxy_pass http://${host}; } }' >/etc/nginx/conf.d/default.conf; exec nginx -g 'daemon off;'`,
  ],
});

export async function keepProjectsApart(trial: Trial): Promise<void> {
  const { projectOf } = await bootHost(trial);
  await projectOf('rollcall').shell(commandsOf('stack', 'start separately'));
  // Docker searches a container's networks in the order of their names.
  const names = ['alpha', 'zulu'];
  const file = commandsOf('stack', 'join');
  for (const labelled of [[], ['alpha'], ['zulu'], names]) {
    for (const name of names) {
      const labels = { ...labelsOf('db'), 'rollcall.namespace': name };
      const db = { ...serverOf(name), ...(labelled.includes(name) && { ...SHARED, labels }) };
      projectOf(name).define(file, { db, payment: serverOf(`payment of ${name}`) });
      await projectOf(name).shell(UP);
    }
    for (const name of names) {
      const project = projectOf(name);
      const hosts = ['db', `db.${name}_default`];
      if (labelled.includes(name)) {
        await expect.poll(() => responses(project, nameOf('db', name)), POLLING).toBe(name);
        hosts.push(nameOf('db', name));
      }
      const expectAll = (expected: string): Promise<unknown> =>
        Promise.all(
          hosts.map(async (host) => {
            const step = `${host} from ${name}, labelled in [${labelled.join()}]`;
            expect.soft(await responses(project, host), step).toBe(expected);
          }),
        );
      await expectAll(name);
      await project.shell('docker compose stop db');
      await expectAll('failed');
      await project.shell('docker compose start db');
    }
  }
  const [late, host] = [projectOf('late'), nameOf('payment', 'late')];
  late.define(file.replace('services:', `services:\n${commandsOf('stack', 'wait')}`), {
    payment: serverOf('late', 5),
    names: { ...SHARED, command: [host] },
    gateway: { ...SHARED, ...gatewayTo(host) },
  });
  await late.shell(`${UP} --wait`);
  await expect.poll(() => responses(late, 'gateway'), POLLING).toBe('late');
}

export async function waitForNames(trial: Trial): Promise<void> {
  const project = (await bootHost(trial)).projectOf('shop');
  const { define, shell } = project;
  const file = `${commandsOf('stack', 'include')}\n${commandsOf('stack', 'wait')}`;
  const payment = serverOf('payment');
  // The gateway has no restart policy, so it responds only if its first start succeeded.
  const expectServed = (text: string): Promise<void> =>
    expect.poll(() => responses(project, nameOf('gateway')), POLLING).toBe(text);
  const labels = labelsOf('gateway');
  define(file, { payment, gateway: { ...gatewayTo(nameOf('payment')), labels } });
  for (const commands of [UP, `docker compose down; ${UP} --wait`, `docker compose stop; ${UP}`]) {
    await shell(commands);
    await expectServed('payment');
  }
  define(file, {
    payment,
    slow: { ...serverOf('slow', 10), labels: labelsOf('slow') },
    names: { command: [nameOf('payment'), nameOf('slow')] },
    gateway: { ...gatewayTo(nameOf('slow')), labels },
  });
  await shell(`${UP} --wait`);
  await expectServed('slow');
  define(file, { payment, names: { command: [nameOf('typo')] } });
  await expect(shell(`ROLLCALL_WAIT_SECONDS=1 ${UP}`)).rejects.toThrow('exit 1');
  expect(await shell('docker compose logs names')).toContain(`${nameOf('typo')} did not resolve`);
}

/** Each variant keeps its data, even if the user omits the `down` between them. */
export async function switchVariants(trial: Trial): Promise<void> {
  const project = (await bootHost(trial)).projectOf('shop');
  const { define, shell } = project;
  const rollcall = (words: string): Promise<string> =>
    shell(`docker compose exec -T n1 rollcall ${words}`);
  for (const [step, variant] of ['stack', 'single', 'stack', 'single'].entries()) {
    if (step === 3) await shell('docker compose down');
    const overlay = variant === 'single' ? ', ../rollcall/cluster/compose/single.yml' : '';
    const file = commandsOf('stack', 'include').replace('dns.yml', `$&${overlay}`);
    define(file, { payment: serverOf('payment') });
    await shell(`ROLLCALL_N1_GRPC_PORT=17400 ${UP} --wait`);
    await rollcall('status --wait 60');
    if (step < 2)
      await rollcall(`register --service of-${variant} --host 127.0.0.1 --port 1 --permanent`);
    expect((await rollcall('services')).match(/of-\w+/g)).toEqual([`of-${variant}`]);
    await expect.poll(() => responses(project, nameOf('payment')), POLLING).toBe('payment');
    const proxied = (): Promise<string> => responses(project, 'payment.rollcall.internal');
    await expect.poll(proxied, POLLING).toBe('payment');
  }
  expect(await shell('docker compose port n1 7400')).toContain(':17400');
  const healthCheck = `docker exec shop-n1-1 bash -c "$(docker inspect -f '{{index .Config.Healthcheck.Test 3}}' shop-n1-1)"`;
  await shell(healthCheck);
  await shell('docker kill -s STOP shop-n1-1');
  await expect(shell(healthCheck)).rejects.toThrow('Alarm clock');
}
