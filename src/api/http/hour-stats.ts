// The route for a node's statistics of the last hour, with one array per series for charting.
import { jsonText } from '../../shared/text/json-text.ts';
import type { HourStats, IntervalStats } from '../../core/ports/node-metrics.ts';
import type { MessageSchema } from '../../shared/schema/message-schemas.ts';
import { authorizeStats } from '../handlers/node-status.ts';
import { type HandlerContext, type Route, route } from './call.ts';
import { objectSchema } from './schema.ts';

const SERIES: readonly (readonly [
  name: string,
  help: string,
  read: (step: IntervalStats) => number | undefined,
])[] = [
  ['registrations', 'Registrations in the whole cluster.', (step) => step.registrations],
  ['removals', 'Removals in the whole cluster, for any reason.', (step) => step.removals],
  ['heartbeats', 'Heartbeats from clients of this node.', (step) => step.heartbeats],
  ['watches', 'Watches open on this node.', (step) => step.watches],
  [
    'commit_ms',
    'Mean latency from proposing a command to applying it; null if this node proposed none.',
    (step) => roundMs(step.commitMs),
  ],
  [
    'slowest_commit_ms',
    'Maximum latency from proposing a command to applying it.',
    (step) => roundMs(step.slowestCommitMs),
  ],
];

const roundMs = (ms: number | undefined): number | undefined =>
  ms === undefined ? undefined : Math.round(ms * 100) / 100;

const encodeHour = ({ stepMs, endedAtMs, steps, leaderships }: HourStats): string =>
  jsonText({
    step_ms: stepMs,
    ended_at_ms: String(endedAtMs),
    ...Object.fromEntries(
      SERIES.map(([name, , read]) => [
        name,
        steps.map((step) => (step === undefined ? null : (read(step) ?? null))),
      ]),
    ),
    leaders: leaderships.map(({ sinceMs, nodeId, term }) => ({
      since_ms: String(sinceMs),
      node_id: nodeId,
      term: String(term),
    })),
  });

const UNIX_MS: MessageSchema = { type: 'string', format: 'int64' };

const hourSchema: MessageSchema = {
  type: 'object',
  properties: {
    step_ms: { type: 'integer', description: 'Length of each step in milliseconds.' },
    ended_at_ms: { ...UNIX_MS, description: 'Unix time at the end of the last step.' },
    ...Object.fromEntries(
      SERIES.map(([name, help]) => [
        name,
        {
          type: 'array',
          items: { type: 'number', nullable: true },
          description: `${help} Oldest first; null for steps in which the node was suspended.`,
        },
      ]),
    ),
    leaders: {
      type: 'array',
      description: 'Leader changes seen by this node, oldest first.',
      items: {
        type: 'object',
        properties: {
          since_ms: UNIX_MS,
          node_id: { type: 'string', description: 'Empty while no leader was known.' },
          term: { type: 'string', format: 'uint64' },
        },
      },
    },
  },
};

export const hourStatsRoute = (context: HandlerContext): Route =>
  route({
    method: 'GET',
    path: '/cluster/hour',
    operationId: 'lastHour',
    summary: 'Returns statistics of this node for the last hour, or since it started.',
    query: objectSchema({}),
    responseType: hourSchema,
    async handle({ caller }) {
      await authorizeStats(context, caller);
      return { body: encodeHour(context.node.lastHour()) };
    },
  });
