// `rollcall top`: a live view of services and instances. Without a terminal, it prints the table
// once.
import { bestEffort } from '../best-effort.ts';
import type { Command } from 'commander';
import { type RegistryClient, watch } from '../../../client/index.ts';
import { addClientOptions } from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { jsonLine } from '../output/json-output.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';
import { STALE_AFTER_MS } from '../../../shared/model/protocol/freshness.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { lastInstanceText } from '../../../shared/model/health/outage.ts';
import { printable } from '../../../shared/text/printable.ts';
import { formatTable } from '../output/table.ts';
import { serviceState } from '../../../shared/model/health/service-state.ts';
import { countsOf, InstanceTracker, type ServiceRow } from '../top/instance-tracker.ts';
import { pageSize, renderFrame, applyKey, INITIAL_STATE, type TopState } from '../top/render.ts';
import { outagesFirst, serviceCells, serviceHeadings, categoriesOf } from '../top/service-table.ts';
import type { Screen } from '../top/screen.ts';

/** Minimum interval between redraws. */
const MIN_REDRAW_MS = 100;
/** A retirement causes no watch event, so the empty services are polled. */
const EMPTY_POLL_MS = 5000;

export function addTop(program: Command, context: CliContext): void {
  const command = program
    .command('top')
    .summary('show a live view of services and instances')
    .description(
      'Show a live view of the services and instances in a namespace. Keys: q quit, / filter, ' +
        's sort, i show instances.\n' +
        'If the output is piped, or with --json, print the services once.',
    )
    .addOption(consistencyOption());
  addClientOptions(command, { namespace: 'all' }).action((flags: ReadFlags) => top(flags, context));
}

async function top(flags: ReadFlags, context: CliContext): Promise<void> {
  const tracker = new InstanceTracker();
  const end = new AbortController();
  let screen: Screen | undefined;
  /** Warnings deferred until the full-screen view closes. */
  const deferred: string[] = [];
  let [state, isScheduled, statusText, isLive] = [INITIAL_STATE, false, '', true];
  const draw = (): void => {
    if (isScheduled || screen === undefined) return;
    isScheduled = true;
    void context.runtime.sleep(MIN_REDRAW_MS).then(() => {
      isScheduled = false;
      if (screen === undefined || end.signal.aborted) return;
      const { columns, rows } = screen;
      const frame = { columns, rows, ...displayOptions(flags, context), statusText, isLive };
      screen.draw(renderFrame(tracker, state, frame));
    });
  };
  const update = (next: TopState | undefined): void => {
    if (next === undefined) return end.abort();
    state = next;
    draw();
  };
  const showOutage = (reason: string): void => {
    [statusText, isLive] = [`not live: ${reason}`, false];
    draw();
  };
  const printsOnce = flags.json === true || !context.isTerminal;
  try {
    await withReadClient(
      flags,
      context,
      async (client) => {
        const messages = watch(client, {
          selector: { namespace: flags.namespace ?? '' },
          resumeToken: '',
          consistency: readOptions(flags).consistency,
          signal: AbortSignal.any([context.interruption(), end.signal]),
          onAuthFailure: showOutage,
          onStale: ({ message }) => showOutage(message),
          onReconnect: ({ message }, endpoint) => showOutage(`${message}; trying ${endpoint}`),
        });
        for await (const message of messages) {
          tracker.apply(message, context.runtime.unixNow());
          await pollEmpty(client, tracker, flags);
          if (message.age_ms <= STALE_AFTER_MS)
            [statusText, isLive] = [`revision ${message.revision}`, true];
          if (printsOnce && tracker.isComplete) return printOnce(tracker, flags, context);
          if (!printsOnce) {
            screen ??= context.openScreen({
              key: (name, text) =>
                update(applyKey(state, name, text, pageSize(screen ?? { rows: 0 }))),
              resized: draw,
            });
            // No keyboard input is available, so print the table once, as for a pipe.
            if (screen === undefined && tracker.isComplete) {
              return printOnce(tracker, flags, context);
            }
          }
          draw();
        }
      },
      (line) => {
        if (screen === undefined) context.warn(printable(line));
        else deferred.push(printable(line));
      },
    );
  } finally {
    screen?.close();
    for (const line of deferred) context.warn(line);
  }
}

async function pollEmpty(
  client: RegistryClient,
  tracker: InstanceTracker,
  flags: ReadFlags,
): Promise<void> {
  const nowMs = client.runtime.now();
  if (!tracker.isComplete || nowMs < tracker.polledAtMs + EMPTY_POLL_MS) return;
  tracker.polledAtMs = nowMs;
  // A stale read, so that the view does not wait for a quorum.
  const read = { consistency: 'STALE', min_revision: tracker.revision } as const;
  const found = await bestEffort(() =>
    client.listEmptyServices(
      { namespace: flags.namespace ?? '', read },
      { timeoutMs: EMPTY_POLL_MS },
    ),
  );
  if (found !== undefined) tracker.setEmpty(found.services);
}

const displayOptions = ({ namespace }: ReadFlags, { environment, runtime }: CliContext) => ({
  nowMs: runtime.unixNow(),
  namespace: namespace || DEFAULT_NAMESPACE,
  hasColour: (environment['NO_COLOR'] ?? '') === '',
});

/** In JSON, `states.starting` includes the standbys and the instances at 0% of a split. */
function serviceJson(one: ServiceRow): object {
  const { standby, zero_share: zeroShare, ...states } = one.states;
  return {
    ...one,
    states: { ...states, starting: states.starting + standby + zeroShare },
    standby,
    state: serviceState(countsOf(one)),
  };
}

function printOnce(tracker: InstanceTracker, flags: ReadFlags, context: CliContext): void {
  const services = tracker.services(tracker.instances.values());
  const down = tracker.emptyServices();
  const categories = categoriesOf(services);
  context.print(
    flags.json === true
      ? jsonLine({
          revision: tracker.revision,
          services: services.map(serviceJson),
          ...(down.length > 0 && { empty_services: down.map(serviceJson) }),
        })
      : formatTable(
          [...serviceHeadings(categories), ...(down.length > 0 ? ['last instance'] : [])],
          [...services, ...down]
            .toSorted(outagesFirst)
            .map((one) =>
              serviceCells(one, categories).concat(
                lastInstanceText(one.last_instance, context.runtime.unixNow()) || [],
              ),
            ),
        ),
  );
}
