// Tests that a compose project's resources and running commands are cleaned up by name.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import { projectOf, sweepProject } from './container-sweep.ts';
import { hasProc } from '../../process-state.ts';

const sleeper = (project: string): ReturnType<typeof spawn> =>
  spawn(process.execPath, ['-e', 'setInterval(() => undefined, 1000)'], {
    env: { ...process.env, COMPOSE_PROJECT_NAME: project },
    stdio: 'ignore',
  });

describe('the cleanup of a project', () => {
  test('kills the running commands of that project only', async ({ skip }) => {
    skip(!hasProc, 'this host has no /proc');
    const project = projectOf(process.pid);
    const [own, other] = [sleeper(project), sleeper(`${project}-other`)];
    const ended = once(own, 'exit');
    await Promise.all([own, other].map((child) => once(child, 'spawn')));
    sweepProject(project);
    expect(await ended).toEqual([null, 'SIGKILL']);
    expect(other.exitCode).toBeNull();
    other.kill();
    expect(await once(other, 'exit')).toEqual([null, 'SIGTERM']);
  });
});
