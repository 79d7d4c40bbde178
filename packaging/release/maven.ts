// The Java client and the Spring Boot starter, with their sources, Javadoc and parent POM.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import type { Addresses } from './addresses.ts';
import type { Part } from './part.ts';
import { edit, run, runUpload } from './tools.ts';

const MAVEN = ['mvn', '--batch-mode', '--quiet'];
const MODULES = {
  '.': 'rollcall-parent',
  client: 'rollcall-client',
  starter: 'rollcall-spring-boot-starter',
};
const DEPLOY = 'org.apache.maven.plugins:maven-deploy-plugin:3.2.0:deploy-file';
const SIGN_AND_DEPLOY = 'org.apache.maven.plugins:maven-gpg-plugin:3.2.8:sign-and-deploy-file';

export const mavenVersion = (version: string): string => version.replace('-dev', '-SNAPSHOT');

/** Changes the group in POM elements and in coordinates, but not in package names. */
export const withGroup = (text: string, { maven_group: group }: Addresses): string =>
  text.replaceAll(/local\.rollcall(?=<\/groupId>|:rollcall-)/g, (own) => group ?? own);

const projectElements = (repository: string): string => `  <url>${repository}</url>
  <scm>
    <url>${repository}</url>
    <connection>scm:git:${repository}.git</connection>
  </scm>
`;

export const maven: Part = {
  field: 'maven',
  build({ source, output, version, addresses }) {
    const root = join(source, 'clients/java');
    const elements = addresses.repository ? projectElements(addresses.repository) : '';
    for (const module of Object.keys(MODULES))
      edit(join(root, module, 'pom.xml'), (text) =>
        withGroup(text, addresses).replace(/(?<=<\/description>\n)/, elements),
      );
    run(root, [...MAVEN, '-Prelease', 'package']);
    for (const [module, artifact] of Object.entries(MODULES)) {
      const stem = `${artifact}-${mavenVersion(version)}`;
      cpSync(join(root, module, 'pom.xml'), join(output, `${stem}.pom`));
      if (module === '.') continue;
      for (const name of [`${stem}.jar`, `${stem}-sources.jar`, `${stem}-javadoc.jar`])
        cpSync(join(root, module, 'target', name), join(output, name));
      cpSync(join(root, module, 'target/bom.json'), join(output, `${stem}.jar.cdx.json`));
    }
  },
  publish(release, address) {
    const { output, scratch, version } = release;
    const key = release.addresses.signing_key;
    const goal = key ? [SIGN_AND_DEPLOY, `-Dgpg.keyname=${key}`] : [DEPLOY];
    // Maven writes each signature next to its file.
    cpSync(output, scratch, {
      recursive: true,
      filter: (path) => path === output || /\.(?:jar|pom)$/.test(path),
    });
    for (const [module, artifact] of Object.entries(MODULES)) {
      const stem = `${artifact}-${mavenVersion(version)}`;
      const files =
        module === '.'
          ? [`-Dfile=${stem}.pom`]
          : [
              `-Dfile=${stem}.jar`,
              `-Dsources=${stem}-sources.jar`,
              `-Djavadoc=${stem}-javadoc.jar`,
            ];
      runUpload(release, stem, [
        ...MAVEN,
        ...goal,
        `-Durl=${address}`,
        '-DrepositoryId=rollcall',
        `-DpomFile=${stem}.pom`,
        ...files,
      ]);
    }
  },
};
