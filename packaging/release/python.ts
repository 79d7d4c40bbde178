// The Python client's wheel and source archive.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Part } from './part.ts';
import { edit, run, runUpload } from './tools.ts';

/** Installs a tool in a virtual environment, and returns its command. */
function pythonTool(scratch: string, name: string, version: string): readonly string[] {
  const command = [join(scratch, 'venv/bin/python'), '-m'];
  run(scratch, ['python3', '-m', 'venv', 'venv']);
  run(scratch, [...command, 'pip', 'install', '--no-compile', `${name}==${version}`]);
  return [...command, name];
}

export const python: Part = {
  field: 'pypi',
  build({ source, scratch, output, addresses: { pypi, repository } }) {
    const folder = join(source, 'clients/python');
    const project = join(folder, 'pyproject.toml');
    if (pypi) edit(project, (text) => text.replace('"Private :: Do Not Upload", ', ''));
    if (repository) edit(project, (text) => `${text}\n[project.urls]\nSource = "${repository}"\n`);
    run(folder, [...pythonTool(scratch, 'build', '1.6.1'), `--outdir=${output}`]);
  },
  publish(release, address) {
    const { scratch, output } = release;
    const files = readdirSync(output).filter((name) => name.startsWith('rollcall_client-'));
    const flags = ['--non-interactive', '--disable-progress-bar', `--repository-url=${address}`];
    const twine = pythonTool(scratch, 'twine', '7.0.0');
    for (const file of files)
      runUpload(release, file, [...twine, 'upload', ...flags, join(output, file)]);
  },
};
