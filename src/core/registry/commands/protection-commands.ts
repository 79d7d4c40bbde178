// The commands that change the protection of all services, or end the last resort of one.
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { flag, indexed, maybe, text, uint } from '../../../shared/msgpack/codec.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { denyDefinition, deniedResult } from '../access/authorize.ts';
import { allowsAllOf } from '../model/grant.ts';
import type { EndLastResort, SetProtection, StartProtection } from '../model/command.ts';
import { RecordWriter } from '../routing/record-writer.ts';
import { Resolver } from '../definitions/resolver.ts';
import { endLastResort as end } from '../protection/last-resort.ts';
import { activeLastResort, resolvable, saveSettings } from '../state/protection-state.ts';
import { beginRestore } from '../protection/restore.ts';
import { type CommandSpec, commitDerived, updated } from './command-spec.ts';

const common = { level: () => PROTECTION_LEVEL, sizeBytes: () => 256, needsDiskSpace: false };

export const setProtection: CommandSpec<SetProtection> = {
  ...common,
  codec: [18, { isOn: maybe(flag), lastResortMs: uint }],
  authorize: (state, grant) =>
    allowsAllOf(grant, 'operate', { namespace: '*', service: '*' })
      ? undefined
      : deniedResult(state, 'operate', '*/*'),
  apply(state, _, body) {
    const { settings, lastResorts } = state.protection;
    const lastResortMs = body.lastResortMs || settings.lastResortMs;
    saveSettings(state, { ...settings, isOn: body.isOn ?? settings.isOn, lastResortMs });
    for (const { standIn } of lastResorts.values())
      state.definitions.queue.add(resolvable(state, standIn.stored.definition));
    return { result: updated(state, 0), group: undefined };
  },
};

export const startProtection: CommandSpec<StartProtection> = {
  ...common,
  codec: [19, { turnsOn: flag, origin: indexed(['own', 'empty', 'backup']) }],
  authorize: 'internal',
  apply(state, _, { turnsOn, origin }) {
    const { settings, settingsHash } = state.protection;
    saveSettings(state, { ...settings, isOn: settings.isOn ?? (turnsOn || undefined) });
    if (origin === 'backup' || (origin === 'empty' && settingsHash === undefined))
      beginRestore(state, origin === 'empty');
    return { result: updated(state, 0), group: undefined };
  },
};

export const endLastResort: CommandSpec<EndLastResort> = {
  ...common,
  codec: [20, { namespace: text, name: text }],
  authorize: (state, grant, body) => denyDefinition(state, grant, body, undefined),
  dryRun: (state, body) => (activeLastResort(state, body) ? undefined : updated(state, 0)),
  apply(state, header, body, at) {
    end(state, defined(activeLastResort(state, body), 'the last resort to end must exist'));
    const writer = new RecordWriter(state, at, header.actor, []);
    new Resolver(state, writer).run([{ service: resolvable(state, body), reason: 'split' }]);
    const group = commitDerived(state, header, writer.changes, at);
    return { result: updated(state, 1), group };
  },
};
