// What the mirror writes on each side, and how it reports missing permissions.
import { deepStrictEqual, match, ok, rejects } from 'node:assert';
import {
  endpointsText,
  EXPORTED,
  IMPORTED,
  numberedAddress,
  podEndpoint,
  serviceObject,
  sliceObject,
} from '../../../support/kubernetes-objects.ts';
import { runTool } from '../../../support/kubernetes.ts';
import { type Environment, guideManifest, vm } from './environment.ts';

export async function permissions(environment: Environment): Promise<string> {
  const { kubernetes } = environment;
  await kubernetes.kubectl(['apply', '--dry-run=server', '-f', '-'], {
    input: guideManifest('Deployment'),
  });
  await kubernetes.kubectl(['create', 'serviceaccount', 'limited']);
  const flags = `--name limited --kubeconfig ${await kubernetes.kubeconfigFor('default', 'limited')}`;
  await rejects(
    runTool(environment.command(`mirror kubernetes ${flags}`)),
    /system:serviceaccount:default:limited is not allowed to list endpointslices in all namespaces/,
  );
  const grant = async (verb: string): Promise<void> => {
    await kubernetes.kubectl([
      'create',
      'role',
      verb,
      `--verb=${verb}`,
      '--resource=services,endpointslices',
    ]);
    await kubernetes.kubectl([
      'create',
      'rolebinding',
      verb,
      `--role=${verb}`,
      '--serviceaccount=default:limited',
    ]);
  };
  await kubernetes.apply(serviceObject('denied', IMPORTED));
  await environment.register(vm('denied', 'denied-1', '192.0.2.1'));
  await grant('list');
  // Roles are sufficient for one namespace.
  const scoped = `${flags} --only default/*`;
  await rejects(
    runTool(environment.command(`mirror kubernetes ${scoped}`)),
    /to watch endpointslices in the namespace default/,
  );
  await grant('watch');
  using mirror = environment.startMirror(scoped);
  for (const verb of ['patch', 'create']) {
    const denial = new RegExp(`\\S+ is not allowed to ${verb} \\w+ in the namespace default`);
    await mirror.until(`a denied ${verb}`, async () =>
      denial.test((await environment.status('limited'))?.problem ?? ''),
    );
    await grant(verb);
  }
  await environment.showsEndpoints('denied', '192.0.2.1:9000 ready');
  await environment.showsState('synced', 'limited');
  mirror.kill('SIGTERM');
  deepStrictEqual(await mirror.exited(), 0);
  await kubernetes.kubectl(['delete', 'service', 'denied']);
  await environment.showsEndpoints('denied', '');
  return 'each missing verb is named; slices are deleted with their Service';
}

export async function dryRun(environment: Environment): Promise<string> {
  await environment.kubernetes.apply(
    serviceObject('trial', IMPORTED),
    sliceObject('trial', 'trial', [podEndpoint('p', '192.0.2.2')]),
  );
  await environment.register(vm('trial', 'trial-1', '192.0.2.3'));
  const command = environment.command('mirror kubernetes --name k8s --dry-run');
  const output = await runTool(command, { env: { KUBECONFIG: environment.kubeconfig } });
  match(output, /^add +default +trial +k8s:trial:p$/m);
  match(output, /^add +default +trial +trial-rollcall-\w+-0 +1$/m);
  deepStrictEqual(
    [(await environment.instances('trial')).length, await environment.slices('trial')],
    [1, []],
  );
  return 'lists the changes of both sides and makes none';
}

export async function podLabels(environment: Environment): Promise<string> {
  const { kubernetes } = environment;
  const ports = [
    { name: 'a', port: 53, protocol: 'UDP' },
    { name: 'web', port: 9090 },
    { name: 'reloader-web', port: 8080 },
  ];
  const flags = '--name labels --only reviews --pod-labels --kubeconfig';
  await rejects(
    runTool(environment.command(`mirror kubernetes ${flags} ${environment.kubeconfig}`)),
    /not allowed to list pods/,
  );
  using mirror = environment.startMirror(`${flags} ${kubernetes.kubeconfig}`);
  await mirror.prints('synced: ');
  await kubernetes.apply(
    serviceObject('reviews', EXPORTED, { selector: { app: 'reviews' }, ports }),
  );
  await environment.addPod('reviews', 'reviews-1', '192.0.2.10');
  const read = async (): Promise<string> =>
    (await environment.instances('reviews'))
      .map((one) => `${one.port} ${one.metadata['app']} ${one.version}`)
      .join();
  await environment.shows('9090 reviews ', read);
  await kubernetes.kubectl(['label', 'pod', 'reviews-1', 'version=v2']);
  await environment.shows('9090 reviews v2', read);
  await kubernetes.kubectl(['delete', 'service', 'reviews']);
  await environment.shows('', read);
  return 'the first TCP port, and labels that follow the pod';
}

export async function pods(environment: Environment): Promise<string> {
  const { kubernetes } = environment;
  const ports = [
    { name: 'http', port: 80, targetPort: 8080 },
    { name: 'admin', port: 81, targetPort: 'admin' },
  ];
  const labels = { ...EXPORTED, 'rollcall/port': 'http', team: 'shop' };
  await kubernetes.apply(serviceObject('web', labels, { selector: { app: 'web' }, ports }));
  await environment.addPod('web', 'web-1', '192.0.2.11');
  await environment.addPod('web', 'web-2', '192.0.2.12', false);
  await environment.showsInstances('web', 'k8s:web:web-1 HEALTHY, k8s:web:web-2 STARTING');
  const [first] = await environment.instances('web');
  deepStrictEqual(
    [first?.host, first?.port, first?.zone, { ...first?.ports }, { ...first?.metadata }],
    [
      '192.0.2.11',
      8080,
      'zone-a',
      { http: 8080, admin: 9090 },
      { team: 'shop', 'rollcall.mirror': 'k8s' },
    ],
  );
  await kubernetes.runPod({ name: 'web-2', ip: '192.0.2.12' });
  await kubernetes.kubectl(['delete', 'pod', 'web-1', '--wait=false']);
  await environment.showsInstances('web', 'k8s:web:web-1 DRAINING, k8s:web:web-2 HEALTHY');
  await kubernetes.kubectl(['delete', 'pod', 'web-1', '--force']);
  await environment.showsInstances('web', 'k8s:web:web-2 HEALTHY');

  const v6 = [podEndpoint('web-2', '2001:db8::12'), podEndpoint('web-3', '2001:db8::13')];
  await kubernetes.apply(sliceObject('web', 'web-v6', v6, { addressType: 'IPv6' }));
  const hosts = async (): Promise<string> =>
    (await environment.instances('web')).map(({ host }) => host).join(' ');
  await environment.shows('192.0.2.12 2001:db8::13', hosts);
  await kubernetes.kubectl(['delete', 'endpointslice', 'web-v6']);
  await environment.shows('192.0.2.12', hosts);
  await kubernetes.kubectl(['label', 'service', 'web', 'rollcall/export-']);
  await environment.showsInstances('web', '');
  return 'ready, not ready, terminating, named ports, two slices, label removed';
}

export async function instances(environment: Environment): Promise<string> {
  const { kubernetes, client } = environment;
  await kubernetes.apply(guideManifest('Service'));
  const many = Array.from({ length: 250 }, (_, n) =>
    vm('payment', `payment-${n}`, numberedAddress(n)),
  );
  const rejected = ['127.0.0.1', '169.254.1.1', 'fe80::1', 'vm.example.test'];
  await environment.register(
    ...many,
    vm('payment', 'v6', '2001:DB8:0::1', { zone: 'Zone 1' }),
    vm('payment', 'other-port', '192.0.2.21', { port: 9001, lifecycle: 'STARTING' }),
    ...rejected.map((host, n) => vm('payment', `rejected-${n}`, host)),
  );
  const sizes = async (): Promise<string> =>
    (await environment.slices('payment'))
      .map((one) => `${one.addressType} ${one.endpoints?.length}`)
      .toSorted()
      .join(', ');
  await environment.shows('IPv4 1, IPv4 100, IPv4 100, IPv4 50', sizes);
  match(endpointsText(await environment.slices('payment')), /^192.0.2.21:9001 unready, /);
  await environment.shows('5', async () => String((await environment.status())?.skipped));
  match(
    await runTool(environment.command('mirrors --json')),
    /import of default\/payment: (rejected-\d|v6): /,
  );

  const drain = { timeout_ms: 30_000 };
  const startedMs = performance.now();
  const drained = await client.setStatus({ instance_id: 'payment-7', status: 'DRAINING', drain });
  const drainMs = Math.round(performance.now() - startedMs);
  ok(drained.watchers_pending === 0 && drainMs >= 2000, `the drain took ${drainMs} ms`);
  match(endpointsText(await environment.slices('payment')), /198.18.0.7:9000 terminating/);

  await kubernetes.kubectl([
    'delete',
    'endpointslices',
    '-l',
    'kubernetes.io/service-name=payment',
    '--wait=false',
  ]);
  await environment.shows('251', async () =>
    String((await environment.slices('payment')).flatMap((one) => one.endpoints).length),
  );
  await kubernetes.kubectl(['label', 'service', 'payment', 'rollcall/import-']);
  await environment.showsEndpoints('payment', '');
  return `split at 100, 5 skipped, deleted slices restored; a drain took ${drainMs} ms`;
}
