// The container labels that the agent accepts.
import { parseContainer } from '../../../src/integrations/docker/container.ts';
import { readLabels } from '../../../src/integrations/docker/labels.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { messageOf } from '../../../src/shared/lib/errors.ts';
import { frameOf } from '../../support/docker/replay.ts';

/** The labels that the agent suggests instead of `label`, or undefined if it knows that one. */
function alternativesTo(label: string): readonly string[] | undefined {
  const container = parseContainer(defined(frameOf('plain').inspect, 'the container exists'));
  try {
    readLabels({ ...container, labels: { [label]: 'value' } });
    return undefined;
  } catch (error) {
    return /unknown label: use (.*)/.exec(messageOf(error))?.[1]?.split(/, | or /);
  }
}

export const labelSurface = (): readonly string[] =>
  defined(alternativesTo('rollcall.unknown'), 'an unknown label is rejected')
    .map((name) => `rollcall.${name}`)
    .filter((label) => alternativesTo(label) === undefined)
    .map((label) => `label ${label}`);
