// Console scenario for the callers of a service.
import type { UseCase } from '../use-case.ts';

export const callers: UseCase = {
  name: 'callers',
  async run(env) {
    for (const [name, service] of [
      ['<b>reports</b>', 'search'],
      ['search', 'serach-index'],
    ]) {
      const headers = { 'rollcall-client': `${name}; curl/8` };
      await (
        await fetch(`http://${env.addresses[1]}/v1/services/${service}/instances`, { headers })
      ).text();
    }
    await using page = await env.open('#/services/search');
    await page.getByText('Callers and dependencies').click();
    const row = (table: string, name: RegExp): Promise<void> =>
      page.getByRole('region', { name: table }).getByRole('row', { name }).waitFor();
    await row('Used by', /^<b>reports<\/b> looked up .* list curl\/8/);
    await row('Uses', /^serach-index .*has no instances/);
    return 'both tables show the lookups on another node, and a declared name stays text';
  },
};
