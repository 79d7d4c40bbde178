// Extracts the queries of the alerts and the dashboard in cluster/prometheus.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

interface Rule {
  readonly alert: string;
  readonly expr: string;
}
interface Rules {
  readonly groups: readonly { readonly rules: readonly Rule[] }[];
}
interface Dashboard {
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
}

function rulesIn(folder: string): readonly Rule[] {
  const { groups } = parse(readFileSync(join(folder, 'rules.yml'), 'utf8')) as Rules;
  return groups.flatMap(({ rules }) => rules);
}

/** An alert has no result while the cluster is healthy, so its threshold is removed. */
export function ruleQueries(folder: string): readonly string[] {
  return rulesIn(folder).map(({ expr }) => {
    const value = /^(.*) [<>] [\d.e]+$/.exec(expr)?.[1];
    if (value === undefined) throw new Error(`expected a threshold comparison: ${expr}`);
    return value;
  });
}

export function dashboardQueries(folder: string): readonly string[] {
  const text = readFileSync(join(folder, 'dashboard.json'), 'utf8');
  const { panels } = JSON.parse(text) as Dashboard;
  return panels.flatMap(({ targets }) =>
    targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '1m')),
  );
}

/** The alerts that the unit tests in `file` never expect to fire. */
export function untestedAlerts(folder: string, file: string): readonly string[] {
  const tests = readFileSync(file, 'utf8');
  return rulesIn(folder)
    .map(({ alert }) => alert)
    .filter((alert) => !tests.includes(`alertname="${alert}"`));
}
