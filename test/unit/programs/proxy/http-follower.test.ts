// Where the follower of a TCP connection finds the boundary between two HTTP exchanges.
import { expect, test } from 'vitest';
import { HttpFollower } from '../../../../src/programs/proxy/tcp/http-follower.ts';

const request = (lines = '', start = 'GET / HTTP/1.1'): string =>
  `>${start}\r\nHost: a\r\n${lines}\r\n`;
const response = (lines = 'Content-Length: 0\r\n', status = 200): string =>
  `<HTTP/1.1 ${status} X\r\n${lines}\r\n`;
const CHUNKED = 'Transfer-Encoding: chunked\r\n';
const LENGTH = 'Content-Length: 2\r\n';
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: h2c\r\n';

/** A step is text from the client (`>`) or the instance (`<`). Returns the state after each. */
function follow(steps: readonly string[]): readonly string[] {
  const follower = new HttpFollower();
  const states = steps.map((step) => {
    const bytes = Buffer.from(step.slice(1), 'latin1');
    if (step.startsWith('>')) follower.onClientData(bytes);
    else follower.onInstanceData(bytes);
    return follower.isBusy ? 'busy' : follower.isMovable ? 'movable' : 'pinned';
  });
  follower.stop();
  return states;
}

test.each([
  ['a body with a length', [request(LENGTH), '>ab', response(LENGTH), '<ab']],
  ['chunks', [request(CHUNKED), '>1\r\na\r\n0\r\n\r\n', response(CHUNKED), '<0\r\nA: b\r\n\r\n']],
  ['HEAD', [request('', 'HEAD / HTTP/1.1'), response(LENGTH)]],
  ['304', [request(), response(LENGTH, 304)]],
  ['100 Continue', [request(LENGTH), response('', 100), '>ab', response()]],
  ['an early response', [request(LENGTH), response(), '>ab']],
  ['a declined upgrade', [request(UPGRADE), response()]],
])('an exchange with %s is busy until its last byte', (_name, steps) => {
  const bytes = steps.slice(1).flatMap((step) =>
    step
      .slice(1)
      .split('')
      .map((byte) => step.charAt(0) + byte),
  );
  for (const parts of [steps, [steps[0] ?? '', ...bytes]]) {
    const states = [...parts.slice(1).map(() => 'busy'), 'movable'];
    expect(follow([...parts, ...parts])).toEqual([...states, ...states]);
  }
});

test('a response without a length stays busy', () => {
  expect(follow([request(), response(''), '<abc']).at(-1)).toBe('busy');
});

test.each([
  ['another protocol', ['>PING\r\n']],
  ['an instance that sends first', ['<220 hello\r\n']],
  ['HTTP/2', ['>PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n']],
  ['RTSP', [request('', 'OPTIONS * RTSP/1.0'), response()]],
  ['an invalid request', [request('Content-Length: x\r\n')]],
  ['an invalid response', [request(), '<hello\r\n']],
  ['ambiguous framing', [request(), response(LENGTH + CHUNKED), '<0\r\n\r\n']],
  ['a surplus response', [request(), `${response()}HTTP/1.1`]],
  ['an unsolicited response', [request(), response(), response(undefined, 408)]],
  ['pipelining', [request(), request(), response(), response()]],
  ['an upgrade', [request(UPGRADE), response(UPGRADE, 101)]],
  ['bytes behind an upgrade request', [`${request(UPGRADE)}x`, response()]],
  ['CONNECT', [request('', 'CONNECT a:1 HTTP/1.1'), response()]],
  ['Connection: close', [request(), response('Connection: close\r\nContent-Length: 0\r\n')]],
  ['NTLM', [request('Authorization: NTLM abc\r\n'), response()]],
])('after %s, the connection never moves', (_name, steps) => {
  const states = follow([...steps, request(), response()]);
  expect([states[steps.length - 1], states.at(-1)]).toEqual(['pinned', 'pinned']);
});
