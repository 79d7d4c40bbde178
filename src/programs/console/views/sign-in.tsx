// The sign-in form for clusters with access control.
import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { adoptedTokenIn, tokensIn } from '../../../shared/model/access/token-text.ts';
import type { Session } from '../api-client/session.ts';

interface SignInProps {
  readonly session: Session;
  /** The node's error message. Undefined if the console also works without a token. */
  readonly problem: string | undefined;
  /** Called once a token has been submitted, or the form is cancelled. */
  readonly onEnd: () => void;
}

/** Extracts the token from pasted text, which may include quotes or a whole header. */
const extractToken = (text: string): string | undefined =>
  tokensIn(text)[0] ?? adoptedTokenIn(text);

export function SignIn({ session, problem, onEnd }: SignInProps): VNode {
  const input = useRef<HTMLInputElement>(null);
  const [isIncomplete, setIncomplete] = useState(false);
  const message = session.hasToken ? problem : problem && 'This cluster requires an access token.';
  return (
    <form
      class="notice"
      onSubmit={(event) => {
        event.preventDefault();
        const token = extractToken(input.current?.value ?? '');
        setIncomplete(token === undefined);
        if (token === undefined) return;
        session.signIn(token);
        onEnd();
      }}
    >
      <h1>{problem === undefined ? 'Sign in' : 'Authentication required'}</h1>
      <p role="alert">
        {isIncomplete ? 'Incomplete token: expected rct_ followed by 43 characters.' : message}
      </p>
      <label>
        Token
        <input
          ref={input}
          type="password"
          autocomplete="current-password"
          placeholder="rct_…"
          required
        />
      </label>
      <p class="muted">
        The token is stored until this tab is closed, and is sent only to the cluster's nodes.
      </p>
      <button type="submit" class="main">
        Sign in
      </button>
      {problem === undefined && (
        <button type="button" onClick={onEnd}>
          Cancel
        </button>
      )}
    </form>
  );
}
