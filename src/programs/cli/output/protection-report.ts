// Describes the protection of services, for `rollcall protect` and `rollcall status`.
import { plural } from '../../../shared/lib/plural.ts';
import { printable } from '../../../shared/lib/printable.ts';
import { durationText } from '../../../shared/lib/time-text.ts';
import type { GetProtectionResponse__Output as Protection } from '../../../shared/schema/gen/rollcall/v1/GetProtectionResponse.ts';
import { qualifiedName } from './definition-text.ts';

const MAX_LISTED = 20;

export const defaultText = ({ protect, last_resort_ms: limitMs }: Protection): string =>
  `by default, services are ${protect === 'ON' ? 'protected' : 'not protected'}; a last resort lasts ${durationText(limitMs)}`;

/** One line for each last resort and each suspended split. */
export function protectionReport(protection: Protection, command: string): readonly string[] {
  const { last_resorts: all, suspended } = protection;
  const more = Math.max(0, all.length - MAX_LISTED) + protection.more_last_resorts;
  return [
    ...all.slice(0, MAX_LISTED).map((one) => {
      const state = one.recovering ? 'is recovering' : 'has no healthy instance';
      return `${qualifiedName(one)} ${state}, and uses ${plural(one.instances, 'failed instance')} as a last resort for ${durationText(one.remaining_ms)} more: see ${command} explain --service ${one.name}${one.namespace === 'default' ? '' : ` --namespace ${one.namespace}`}`;
    }),
    ...(more > 0 ? [`and ${plural(more, 'more service')} with a last resort`] : []),
    ...suspended.map(
      (name) =>
        `the restored split of ${name} is suspended, because it would exclude every healthy instance: remove it with ${command} split SERVICE --off, or confirm it by setting it again with --force`,
    ),
  ].map((line) => printable(line));
}
