// Sends a JSON request to a node and converts failures to displayable errors.

export interface Call {
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly body?: object;
  readonly token: string;
  /** Idempotency key, which makes a write safe to retry. */
  readonly key?: string;
  readonly timeoutMs?: number;
}

export class ApiError extends Error {
  override readonly name = 'ApiError';
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  /** The failed precondition, such as `protected_service`, or ''. */
  readonly condition: string;

  constructor(status: number, message: string, condition = '') {
    super(message);
    this.condition = condition;
    this.status = status;
  }

  /** True if a retry on another node may succeed. */
  get isTransient(): boolean {
    return this.status === 0 || this.status >= 502;
  }

  /** True if the same read may succeed later. */
  get isRetryable(): boolean {
    return this.status === 0 || this.status === 429 || (this.status >= 500 && this.status !== 501);
  }
}

const RESPONSE_TIMEOUT_MS = 10_000;

export const headersOf = ({ token, key }: Pick<Call, 'token' | 'key'>): Record<string, string> => ({
  ...(token === '' ? {} : { authorization: `Bearer ${token}` }),
  ...(key === undefined ? {} : { 'idempotency-key': key }),
});

export async function request<T>(url: string, options: Call): Promise<T> {
  const { method = 'GET', body, timeoutMs = RESPONSE_TIMEOUT_MS } = options;
  const response = await fetch(url, {
    method,
    headers: { accept: 'application/json', ...headersOf(options) },
    signal: AbortSignal.timeout(timeoutMs),
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  }).catch((error: unknown) => {
    const isTimeout = error instanceof DOMException && error.name === 'TimeoutError';
    throw new ApiError(
      0,
      isTimeout ? 'the node did not respond in time' : 'the node cannot be reached',
    );
  });
  if (!response.ok) throw await toApiError(response);
  return (await response.json().catch(() => {
    throw new ApiError(0, 'the response was incomplete, or was not JSON');
  })) as T;
}

/** A 400 response begins with the invalid field, as in `definition.split[0].percent: `. */
const FIELD_PATH = /^(?:[\w[\]]+\.)*([a-z_]+)(?:\[\d+\])?: /;
const REASON_CODE = /^(?:[a-z]+(?:_[a-z]+)+: )?(?:(?:protected|split): )?/;

/** Builds an error from the response's message, without the API's reason codes and field paths. */
export async function toApiError(response: Response): Promise<ApiError> {
  const body = (await response.json().catch(() => undefined)) as
    | { readonly error?: { readonly message?: string; readonly condition?: string } }
    | undefined;
  const text = body?.error?.message;
  const message =
    response.status === 400
      ? text?.replace(FIELD_PATH, (_, field: string) => `${field.replaceAll('_', ' ')}: `)
      : text?.replace(REASON_CODE, '');
  return new ApiError(
    response.status,
    message ?? `the node returned HTTP ${response.status}`,
    body?.error?.condition,
  );
}
