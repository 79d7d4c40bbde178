// Snapshot boundaries, for every way in which a snapshot can be split or interrupted.
import { expect, test } from 'vitest';
import {
  SnapshotBuffer,
  WatchReducer,
} from '../../../../src/shared/model/protocol/watch-reducer.ts';

/** One word per message: `!` is reset, `+` is more, and each letter is a change. */
const messagesOf = (text: string) =>
  text.split(' ').map((word) => ({
    reset: word.includes('!'),
    more: word.includes('+'),
    changes: (word.match(/\w/g) ?? []).map((instance) => ({ instance })),
  }));

test.for([
  ['one message', '!ab c', '[ab] c', '[ab] c'],
  ['an empty snapshot', '! . a', '[]  a', '[]  a'],
  ['several parts', '!a+ b+ c d', '[a b c] d', '- - [abc] d'],
  ['an empty first part', '!+ a', '[ a]', '- [a]'],
  ['an empty last part', '!a+ .', '[a ]', '- [a]'],
  ['an abandoned snapshot', '!a+ !b', '[a [b]', '- [b]'],
  ['a resumed watch', 'a !b+ c', 'a [b c]', 'a - [bc]'],
] as const)('the snapshot boundaries hold for %s', ([, text, streamed, buffered]) => {
  const reducer = new WatchReducer();
  const events = messagesOf(text).map((message) => {
    let seen = '';
    reducer.apply(message, {
      onSnapshotStart: () => (seen += '['),
      onChange: (instance) => (seen += instance),
      onSnapshotEnd: () => (seen += ']'),
    });
    expect(reducer.isComplete).toBe(!message.more);
    return seen;
  });
  expect(events.join(' ')).toBe(streamed);

  const buffer = new SnapshotBuffer<{ instance: string }>();
  const updates = messagesOf(text).map((message) => {
    const update = buffer.add(message);
    const names = update?.changes.map(({ instance }) => instance).join('') ?? '-';
    return update?.isSnapshot ? `[${names}]` : names;
  });
  expect(updates.join(' ')).toBe(buffered);
});
