// Lease mutants: instances expire too early, too late or because the registry was unavailable, or
// heartbeats are wrongly acknowledged.
import { chaos, inArea, patch, type Mutant, scenario, simulation, tests } from '../mutant.ts';

const leases = inArea('leases');
const reconnection = scenario('a reconnecting fleet extends the leases not yet renewed');
const overload = scenario('an overloaded follower extends its own leases');
const extensions = tests('unit/core/node/leases/lease-extensions.thorough.test.ts');

export const leaseMutants: readonly Mutant[] = [
  leases(
    'a heartbeat is acknowledged without a confirmed round',
    [
      scenario('a leader deposed while paused acknowledges no heartbeat'),
      tests('unit/core/node/leases/lease-table.thorough.test.ts'),
      chaos(['wakeCutOff'], 40),
    ],
    'core/node/leases/heartbeat-rounds.ts',
    'this.#lastRoundMs = this.#node.clock.now();',
    'this.#lastRoundMs = this.#node.clock.now();\n    for (const call of calls) this.#settle(call);',
  ),
  leases(
    'a new leader grants only half the TTL',
    scenario('a new leader grants every lease a full TTL despite clock jumps'),
    'core/node/leases/lease-table.ts',
    'grantOnce(leadership, record, fromMs);',
    'grantOnce(leadership, record, fromMs - record.ttlMs / 2);',
  ),
  leases(
    'a heartbeat is acknowledged while its expiry is in the log',
    simulation,
    'core/node/leases/heartbeat-rounds.ts',
    'if (this.#slots.hasPendingProposal(slot)) {',
    'if (this.#slots.hasPendingProposal(slot) && awaitsHeartbeat(record)) {',
  ),
  leases(
    'a pause of the leader is counted twice',
    tests('unit/core/node/leases/lease-table.thorough.test.ts'),
    'core/node/leases/lease-time.ts',
    'this.#pausedMs += lengthMs + sleptMs;',
    'this.#pausedMs += 2 * (lengthMs + sleptMs);',
  ),
  leases(
    'a lease expires without a confirmed round',
    tests('unit/core/node/leases/lease-table.thorough.test.ts'),
    'core/node/leases/lease-expirer.ts',
    'if (isConfirmed) {',
    'if (isConfirmed || unconfirmed.length > 0) {',
  ),
  leases(
    'leases use the wall clock',
    chaos(['wallClock']),
    'core/node/assembly.ts',
    'new Leases(base)',
    'new Leases({ ...base, clock: { ...base.clock, now: () => base.clock.unixNow() } })',
    patch(
      'core/node/loop/raft-loop.ts',
      'Math.min(clock.now(), this.#accountedMs + PAUSE_THRESHOLD_MS)',
      'clock.unixNow()',
    ),
    patch(
      'core/node/loop/raft-loop.ts',
      'components.tick(clock.now(), this.#accountedMs);',
      'components.tick(clock.now(), clock.unixNow());',
    ),
  ),
  leases(
    'a new leader expires leases without a fresh TTL',
    chaos(['killLeader', 'pauseLeader']),
    'core/node/leases/lease-table.ts',
    'grantOnce(leadership, record, fromMs);',
    'grantOnce(leadership, record, fromMs - record.ttlMs);',
  ),
  leases(
    'a new leader creates no leases for existing instances',
    chaos(['pauseLeader']),
    'core/node/leases/lease-table.ts',
    'for (const record of this.#node.registry.records())',
    'for (const record of [...this.#node.registry.records()].slice(0, 0))',
  ),
  leases(
    'the expiry brake holds an instance forever',
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/leases/expiry-brake.ts',
    '!this.#isOn || isHeld(record)',
    '!this.#isOn',
  ),
  leases(
    'a new leader extends the hold of the expiry brake',
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/leases/lease-table.ts',
    'if (slots.awaitsRemoval(slot)) slots.setDeadline(slot, fromMs + brake.holdLeftMs(record));',
    'if (slots.awaitsRemoval(slot)) slots.setDeadline(slot, fromMs + record.ttlMs + brake.holdLeftMs(record));',
  ),
  leases(
    'the heartbeat of a held instance is acknowledged before it is committed',
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/leases/lease-expirer.ts',
    '    this.#slots.setPendingProposal(slot, true);\n    // Deferred',
    '    // Deferred',
  ),
  leases(
    'a held instance expires while its registration is in flight',
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/loop/writes.ts',
    "result !== undefined && result.kind !== 'registered'",
    "result?.kind !== 'registered'",
  ),
  leases(
    'a deregistration counts as a missed heartbeat',
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/leases/expiry-brake.ts',
    'this.#count(this.#removals, before, 1);',
    'this.#count(this.#expiries, before, 1);',
  ),
  leases(
    'an election gives no extension',
    scenario('an election extends a lease by one TTL'),
    'core/node/leases/lease-extensions.ts',
    'last.untilMs + slots.ttl(slot)',
    'last.untilMs',
    // An early visit is harmless by itself. Without it, the wheel would hide the missing extension.
    patch(
      'core/node/leases/lease-table.ts',
      'wheel.arm(slot, slots.deadline(slot))',
      'wheel.arm(slot, fromMs)',
    ),
  ),
  leases(
    'a reconnection gives no extension',
    reconnection,
    'core/node/leases/lease-extensions.ts',
    'isAwaited && this.#reconnectedMs > last.untilMs',
    'false',
  ),
  leases(
    'a reconnection gives an extension to renewed leases',
    reconnection,
    'core/node/leases/lease-extensions.ts',
    'isAwaited && this.#reconnectedMs',
    'this.#reconnectedMs',
  ),
  leases(
    'a reconnection gives no extension to reported checks',
    extensions,
    'core/node/leases/lease-extensions.ts',
    'isAwaited && this.#reconnectedMs',
    'isAwaited && slots.check(slot) === undefined && this.#reconnectedMs',
  ),
  leases(
    'overload gives no extension',
    overload,
    'core/node/leases/lease-extensions.ts',
    'last.untilMs + this.overloadMs',
    'last.untilMs',
  ),
  leases(
    'overload gives an extension to the leases of other members',
    overload,
    'core/node/leases/lease-extensions.ts',
    ' && !slots.hasClearRoute(slot)',
    '',
  ),
  leases(
    'overload gives no extension behind a load balancer',
    overload,
    'core/node/leases/lease-slots.ts',
    ' && this.#unsettled[slot] === 0',
    '',
  ),
  leases(
    'an overloaded leader gives no extension to relayed leases',
    scenario('an overloaded leader extends all leases'),
    'core/node/leases/lease-table.ts',
    'member === this.#node.self.nodeId ? undefined : member',
    'member',
  ),
  leases(
    'overload gives no extension to the leases of a stopped member',
    extensions,
    'core/node/loop/peer-dispatcher.ts',
    'this.#node.leases.onDisrupted(peer);',
    '',
  ),
  leases(
    'an extension follows the busy period of the accept queue',
    tests('unit/api/accept-queue-marker-process.test.ts'),
    'api/listener/accept-queue.ts',
    'waitMs = meter.recordQueue(server, false);',
    '',
  ),
  leases(
    "the expiry brake holds an instance behind another namespace's",
    tests('unit/core/node/leases/expiry-brake.thorough.test.ts'),
    'core/node/leases/expiry-brake.ts',
    'held.count === 0 && !this.#exceedsLimit(record)',
    'this.#heldCount === 0 && !this.#exceedsLimit(record)',
  ),
];
