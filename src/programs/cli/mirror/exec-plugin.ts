// Runs the credential plugin of a kubeconfig, as kubectl does without a terminal. Errors never
// quote its standard output, which has the credentials.
import { execFile } from 'node:child_process';
import { basename, resolve } from 'node:path';
import { promisify } from 'node:util';
import { ClientError } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { CredentialPlugin, Credentials } from '../../../integrations/kubernetes/api-client.ts';
import type { CliContext } from '../context.ts';
import { isMapping, type KubeconfigEntry, textField } from './kubeconfig.ts';

type Context = Pick<CliContext, 'environment' | 'runtime' | 'warn'>;
type Fields = KubeconfigEntry['fields'];

const API_VERSION = /^client\.authentication\.k8s\.io\/v1(?:beta1)?$/;
const TIMEOUT_MS = 60_000;
/** Credentials are renewed this long before they expire. */
const EARLY_MS = 10_000;
/** The shortest pause between two runs. */
const PAUSE_MS = 1000;
const MAX_ERROR_LENGTH = 300;

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const fieldsOf = (value: unknown): Fields => (isMapping(value) ? value : {});

export class ExecPlugin implements CredentialPlugin {
  readonly #exec: Fields;
  readonly #file: string;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #runtime: Context['runtime'];
  readonly #warn: Context['warn'];
  /** The last run, which all requests share. */
  #result: Promise<Credentials> | undefined;
  #issued: Credentials | undefined;
  /** Unix time. */
  #renewAtMs = 0;
  /** Monotonic time. */
  #pausedUntilMs = 0;

  /** The plugin receives `cluster` if it has `provideClusterInfo`. Throws ConfigError. */
  constructor({ subject, directory, fields }: KubeconfigEntry, cluster: object, context: Context) {
    const exec = fieldsOf(fields['exec']);
    const [command, apiVersion] = [textField(exec, 'command'), textField(exec, 'apiVersion')];
    if (command === '') throw new ConfigError(`${subject}: exec.command is missing`);
    if (!API_VERSION.test(apiVersion)) {
      throw new ConfigError(
        `${subject}: exec.apiVersion: use client.authentication.k8s.io/v1 or v1beta1`,
      );
    }
    if (exec['interactiveMode'] === 'Always') {
      throw new ConfigError(
        `${subject}: exec.interactiveMode: the plugin gets no terminal: use IfAvailable or Never`,
      );
    }
    const wantsCluster = /^true$/i.test(textField(exec, 'provideClusterInfo'));
    const spec = { interactive: false, ...(wantsCluster && { cluster }) };
    const variables = listOf(exec['env'])
      .filter(isMapping)
      .map((one) => [textField(one, 'name'), textField(one, 'value')]);
    this.#exec = exec;
    this.#file = basename(command) === command ? command : resolve(directory, command);
    this.#runtime = context.runtime;
    this.#warn = (line) => context.warn(line);
    this.#environment = {
      ...context.environment,
      ROLLCALL_TOKEN: undefined,
      ...Object.fromEntries(variables),
      KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion, kind: 'ExecCredential', spec }),
    };
  }

  credentials(signal: AbortSignal): Promise<Credentials> {
    const runtime = this.#runtime;
    const isDue = runtime.unixNow() >= this.#renewAtMs && runtime.now() >= this.#pausedUntilMs;
    if (this.#result === undefined || isDue) {
      this.#pausedUntilMs = Number.POSITIVE_INFINITY;
      this.#result = this.#run(signal)
        .then((output) => this.#accept(output))
        .finally(() => (this.#pausedUntilMs = runtime.now() + PAUSE_MS));
    }
    return this.#result;
  }

  invalidate(credentials: Credentials): void {
    if (credentials === this.#issued) this.#renewAtMs = 0;
  }

  async #run(signal: AbortSignal): Promise<string> {
    const args = listOf(this.#exec['args']).map(String);
    const options = {
      env: this.#environment,
      timeout: TIMEOUT_MS,
      killSignal: 'SIGKILL',
      signal,
    } as const;
    try {
      const running = promisify(execFile)(this.#file, args, options);
      const { stdin, stderr } = running.child;
      stdin?.end();
      // It may show a sign-in code, without a final newline, and then wait.
      stderr?.on('data', (text: string) => {
        for (const line of text.trimEnd().split(/\r?\n/)) this.#warn(printable(line));
      });
      return (await running).stdout;
    } catch (error) {
      if (signal.aborted)
        throw new ClientError('cancelled', { fate: 'retry', status: 'CANCELLED' });
      const { code, killed, stderr = '' } = fieldsOf(error);
      if (code === 'ENOENT') {
        throw this.#error(`was not found: ${textField(this.#exec, 'installHint') || 'install it'}`);
      }
      const outcome = killed ? `did not end in ${TIMEOUT_MS} ms` : `failed with ${String(code)}`;
      throw this.#error(`${outcome}: ${String(stderr).slice(-MAX_ERROR_LENGTH)}`);
    }
  }

  #accept(output: string): Credentials {
    let status: Fields;
    try {
      status = fieldsOf(fieldsOf(JSON.parse(output))['status']);
    } catch {
      throw this.#error('printed no JSON: expected an ExecCredential');
    }
    const token = textField(status, 'token').trim();
    const cert = textField(status, 'clientCertificateData');
    const key = textField(status, 'clientKeyData');
    const hasKeyPair = cert !== '' && key !== '';
    if (token === '' && !hasKeyPair) {
      throw this.#error('printed neither status.token nor a client certificate with its key');
    }
    const expiresAtMs = Date.parse(textField(status, 'expirationTimestamp'));
    this.#renewAtMs = Number.isNaN(expiresAtMs) ? Number.POSITIVE_INFINITY : expiresAtMs - EARLY_MS;
    this.#issued = { token, ...(hasKeyPair && { keyPair: { cert, key } }) };
    return this.#issued;
  }

  #error(problem: string): ClientError {
    const message = `the exec plugin ${this.#file} ${problem.replaceAll(/\s+/g, ' ').trim()}`;
    return new ClientError(message, { fate: 'final', status: 'UNAUTHENTICATED' });
  }
}
