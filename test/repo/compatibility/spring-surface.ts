// The Maven coordinates of the Java artifacts, and the starter's properties with their types and
// defaults. They are read from the sources, so that the check needs no JDK.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const STARTER = 'starter/src/main/java/local/rollcall/spring';
const COMPONENT = /(?:@DefaultValue(?:\((".*?")\))?\s+)?(\w+(?:<.*?>)?) (\w+)(?:,|$)/g;

function* propertiesOf(source: string, record: string, prefix: string): Generator<string> {
  const components = new RegExp(`record ${record}\\(([^]*?)\\) \\{`).exec(source)?.[1] ?? '';
  for (const [, fallback, type = '', name = ''] of components.matchAll(COMPONENT)) {
    const path = `${prefix}.${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`;
    if (source.includes(`record ${type}(`)) yield* propertiesOf(source, type, path);
    else yield `spring property ${path} ${type}`;
    if (fallback !== undefined) yield `spring default ${path} = ${fallback}`;
  }
}

function* switchesOf(source: string): Generator<string> {
  for (const [condition] of source.matchAll(/@ConditionalOnProperty\([^)]*\)/g)) {
    for (const [, path] of condition.matchAll(/"(\w+\.[\w.-]+)"/g)) {
      yield `spring property ${path} boolean`;
      yield `spring default ${path} = "${condition.includes('matchIfMissing = true')}"`;
    }
  }
}

export function springSurface(java: string): readonly string[] {
  const read = (path: string): string => readFileSync(join(java, path), 'utf8');
  const artifacts = ['client', 'starter'].map((module) => {
    const pom = read(`${module}/pom.xml`);
    const group = /<groupId>(.*?)</.exec(pom)?.[1];
    return `maven ${group}:${/<\/parent>\s*<artifactId>(.*?)</.exec(pom)?.[1]}`;
  });
  const properties = read(`${STARTER}/RollcallProperties.java`);
  const prefix = /@ConfigurationProperties\("(.*)"\)/.exec(properties)?.[1] ?? '';
  return [
    ...artifacts,
    ...propertiesOf(properties, 'RollcallProperties', prefix),
    ...switchesOf(read(`${STARTER}/RollcallAutoConfiguration.java`)),
  ];
}
