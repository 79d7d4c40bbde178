// Reads Rollcall's instance files for the agent. Here `host` and `instance_id` default to values of
// this host, and a check may be a `command`.
import { extractInstances, readInstance } from '../../shared/input/instance-definition.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import { isRawMap, type RawValue } from '../../shared/input/raw-value.ts';
import { defaultInstanceId } from '../../shared/model/instance/defaults.ts';
import { listOf, readText } from '../../shared/model/values/fields.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { COMMAND_PORT, type DefinedService } from './host-service.ts';

export function readNativeFile(
  file: string,
  document: RawValue,
  address: string,
  namespace: string,
): readonly DefinedService[] {
  return extractInstances(document).map((item, at, items) => {
    const path = items.length === 1 ? '' : `instances[${at}]`;
    const commands: (readonly string[] | undefined)[] = [];
    const withoutCommand = (check: RawValue, position: number): RawValue => {
      if (!isRawMap(check) || check['command'] === undefined) return check;
      const { command, ...others } = check;
      const field = `${path && `${path}.`}checks[${position}].command`;
      if (['http', 'tcp', 'grpc', 'reported'].some((kind) => kind in others)) {
        throw new InputError(field, 'cannot be combined with another type: use a separate check');
      }
      const count = commands.filter(Boolean).length;
      commands[position] = readCommand(field, command);
      const name = count === 0 ? 'command' : `command-${count + 1}`;
      return { name, ...others, tcp: COMMAND_PORT };
    };
    const fields = Object.entries(isRawMap(item) ? item : {}).map(([key, value]) => {
      const isChecks = /^checks?$/.test(protoName(key)) && value !== null;
      return [key, isChecks ? [value].flat().map(withoutCommand) : value] as const;
    });
    if (!fields.some(([key]) => protoName(key) === 'host')) fields.push(['host', address]);
    const read = readInstance(path, isRawMap(item) ? Object.fromEntries(fields) : item);
    const instance_id = read.instance_id ?? defaultInstanceId(read, 'agent');
    const instance = { ...read, instance_id, namespace: read.namespace || namespace };
    return { file, instance, local: Array.from(commands, (command) => ({ command })) };
  });
}

/** A list is run directly, and a string by the shell. */
export function readCommand(path: string, value: RawValue, shell = '/bin/sh'): readonly string[] {
  const words = typeof value === 'string' ? [value] : listOf(readText)(path, value ?? []);
  if (!words[0]?.trim()) throw new InputError(path, 'is empty: name the program to run');
  return typeof value === 'string' ? [shell, '-c', value] : words;
}
