// `rollcall mirror kubernetes`: its flags. The implementation is loaded only when it runs.
import { type Command, Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { CliContext } from '../context.ts';
import { addClientOptions, durationArg } from '../options/client-options.ts';
import type { KubernetesFlags } from './kubernetes-mirror.ts';
import { forceOption, mirrorNameArg, onlyOption, staleAfterOption } from './source-options.ts';

const MAX_SETTLE_S = 60;

export function addMirrorKubernetes(mirror: Command, context: CliContext): void {
  const command = mirror
    .command('kubernetes')
    .summary('sync services with a Kubernetes cluster, in both directions')
    .description(
      'Register the pods of each Service labelled rollcall/export=true, and write the instances ' +
        'of each Service labelled rollcall/import=true to its EndpointSlices. A second process ' +
        'with the same name is a standby. With --json, print one JSON line per event.',
    )
    .requiredOption('--name <name>', 'unique name of the mirror', mirrorNameArg)
    .option(
      '--kubeconfig <file>',
      "default: KUBECONFIG, ~/.kube/config, or else the pod's service account",
    )
    .option('--context <name>', 'context of the kubeconfig; default: its current context')
    .addOption(
      new Option('--from <url>', 'address of kubectl proxy, instead of a kubeconfig').conflicts([
        'kubeconfig',
        'context',
      ]),
    )
    .addOption(onlyOption())
    .addOption(
      new Option('--settle <time>', 'how long a drain waits for kube-proxy after the write')
        .argParser(durationArg('seconds', 0, MAX_SETTLE_S))
        .default(2, '2s'),
    )
    .addOption(staleAfterOption(900, '15m'))
    .option(
      '--pod-labels',
      'also export the labels and version of pods; needs list and watch on pods',
    )
    .addOption(forceOption())
    .option('--dry-run', 'print the changes of the first sync on both sides and exit');
  addClientOptions(command, { namespace: false }).action(async (flags: KubernetesFlags) => {
    if (flags.namespace !== undefined) {
      throw new ConfigError(`--namespace: does not apply: use --only ${flags.namespace}/SERVICE`);
    }
    const { mirrorKubernetes } = await import('./kubernetes-mirror.ts');
    await mirrorKubernetes(flags, context);
  });
}
