// Provides the response of Cluster.Diagnostics.
import type { ListenerContext } from './listener-table.ts';
import type { ActiveSettings } from './reload.ts';

/** Loads the metrics code on the first call, because the node may have no HTTP listener. */
export function diagnosticsOf(
  context: ListenerContext,
  active: ActiveSettings,
): NonNullable<ListenerContext['diagnostics']> {
  let metrics: Promise<() => Promise<string>> | undefined;
  return async () => {
    metrics ??= import('../../api/http/metrics.ts').then(({ createMetrics }) =>
      createMetrics(context),
    );
    return {
      settings: [...active.values()].map(({ name, text, source }) => ({
        name,
        value: text,
        source,
      })),
      metrics: await (await metrics)(),
    };
  };
}
