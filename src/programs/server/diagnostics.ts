// Provides the response of Cluster.Diagnostics.
import type { Caller } from '../../api/auth/caller.ts';
import { shareRendering } from '../../api/http/shared-rendering.ts';
import type { ListenerContext } from './listener-table.ts';
import type { ActiveSettings } from './reload.ts';

/** Loads the metrics code on the first call, because the node may have no HTTP listener. */
export function diagnosticsOf(
  context: ListenerContext,
  active: ActiveSettings,
): NonNullable<ListenerContext['diagnostics']> {
  let metrics: Promise<(caller: Caller) => Promise<string>> | undefined;
  return async (caller) => {
    metrics ??= import('../../api/http/metrics.ts').then(({ createMetrics }) =>
      shareRendering(context.node.slicer, createMetrics(context)),
    );
    return {
      settings: [...active.values()].map(({ name, text, source }) => ({
        name,
        value: text,
        source,
      })),
      metrics: await (await metrics)(caller),
    };
  };
}
