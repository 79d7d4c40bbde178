// Saves a backup during a run, and runs the cluster that is restored from it. The clients' history
// does not continue there, so that run has every check except those of the history.
import { defined } from '../../src/shared/lib/assert.ts';
import { logIndex } from '../../src/shared/lib/ids.ts';
import { entryCommand, entryLevel } from '../../src/core/ports/entry-content.ts';
import { createRegistry } from '../../src/core/registry/index.ts';
import { verifyChecks } from './clients/checked.ts';
import { isIntact } from './faults/state-damage.ts';
import { verifyAddresses } from './ledgers/addresses.ts';
import { ProtectionLedger } from './ledgers/protection-ledger.ts';
import { EPOCH_MS } from './machines/node-clock.ts';
import { type Backup, backupOf, restoredFrom } from './machines/restore.ts';
import { settle } from './settle.ts';
import { Simulation, type SimulationOptions } from './simulation.ts';

const RESTORE_MS = 200;

/** The returned function gives the backup after the run: the newest intact state at its time. */
export function scheduleBackup({ plan, timeline, machines }: Simulation): () => Backup | undefined {
  let backup: Backup | undefined;
  if (plan.restore !== undefined) {
    timeline.at(plan.restore.backupAtMs, undefined, 'backup', () => {
      const states = machines.map(({ state }) => state.copy().state).filter(isIntact);
      const backups = states.flatMap((state) => backupOf(state) ?? []);
      [backup] = backups.toSorted((one, other) => other.meta.revision - one.meta.revision);
    });
  }
  return () => backup;
}

/** Adds the violations, the coverage and the trace hash to those of the `lost` cluster. */
export async function runRestored(
  lost: Simulation,
  backup: Backup | undefined,
  options: SimulationOptions,
): Promise<void> {
  const { restore } = lost.plan;
  if (restore === undefined || backup === undefined) return;
  const restored = await restoredFrom(backup, EPOCH_MS);
  const sim = new Simulation(restore.plan, options);
  const written = defined(sim.machines[0], 'a machine').restore(restored);
  await sim.timeline.run(RESTORE_MS);
  await written;
  await sim.runChaos();
  if (sim.violations.length === 0) await settle(sim);
  if (sim.violations.length === 0)
    sim.violations.push(...verifyChecks(sim), ...verifyAddresses(sim.members));
  checkProtection(sim, restored);
  for (const violation of sim.violations)
    lost.violations.push({ ...violation, evidence: `after the restore: ${violation.evidence}` });
  lost.coverage.count('restores');
  lost.coverage.add(sim.coverage);
  lost.timeline.note(sim.timeline.hash);
}

function checkProtection(sim: Simulation, restored: Backup): void {
  const stored = { ...restored, appliedIndex: logIndex(1) };
  const registry = createRegistry(sim.plan.parameters.limits, stored);
  const protection = new ProtectionLedger(registry);
  if (registry.protection.isOn) protection.checkRestored();
  for (const entry of sim.ledger.committed) {
    registry.raiseLevel(entryLevel(entry));
    const command = entryCommand(entry);
    if (command !== undefined) protection.observe(command.body, () => registry.apply(command));
  }
  sim.violations.push(...protection.violations);
  for (const counter of protection.counters) sim.coverage.count(counter);
}
