// Faults of self-registered instances (G30): their connections close, with or without their ports.
import type { Random } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { Disconnect } from '../clients/event.ts';
import { type Fault, type FaultContext, type Injection, NoEffect } from './fault.ts';

/** Outlasts the probes that follow a close, but not the TTL. */
const durationMs = (random: Random): number => random.integer(1500, 2500);
const common = { needs: ['checks'], exclusive: false, nodesDown: () => 0, durationMs } as const;

async function disconnect(
  ctx: FaultContext,
  action: Disconnect['action'],
  what: string,
): Promise<Injection> {
  const isReset = ctx.random.next() < 0.5;
  const ids = await ctx.disconnect({ action, isReset });
  if (ids.length === 0) throw new NoEffect('no node has reached a self-registered instance');
  const effect = `${isReset ? 'reset' : 'closed'} the connection of ${ids.join(', ')}`;
  return { what, nodes: [], atMs: monotonicMs(), heal: () => Promise.resolve(effect) };
}

export const cutConnections: Fault = {
  ...common,
  kind: 'cutConnections',
  inject: (ctx) =>
    disconnect(ctx, { kind: 'cut', forMs: durationMs(ctx.random) }, 'a load balancer restarts'),
};

export const killInstance: Fault = {
  ...common,
  kind: 'killInstance',
  inject: (ctx) => disconnect(ctx, { kind: 'kill' }, 'a self-registered instance is killed'),
};
