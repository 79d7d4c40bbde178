// The payload of a SETTINGS frame (RFC 9113, 6.5).
import {
  ERROR_CODE,
  assertProtocol,
  DEFAULT_MAX_FRAME_SIZE,
  MAX_WINDOW_SIZE,
  SETTING,
} from './codes.ts';

export type Setting = readonly [name: number, value: number];

export const SETTING_BYTES = 6;
const MAX_FRAME_SIZE = 2 ** 24 - 1;

export function encodeSettings(settings: readonly Setting[]): Buffer {
  const payload = Buffer.alloc(SETTING_BYTES * settings.length);
  for (const [at, [name, value]] of settings.entries()) {
    payload.writeUInt16BE(name, SETTING_BYTES * at);
    payload.writeUInt32BE(value, SETTING_BYTES * at + 2);
  }
  return payload;
}

/** Throws a ConnectionError for a value that its setting does not allow. */
export function readSetting(payload: Buffer, at: number): Setting {
  const [name, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
  if (name === SETTING.enablePush) {
    assertProtocol(value < 2, ERROR_CODE.protocol, 'SETTINGS_ENABLE_PUSH must be 0 or 1');
  } else if (name === SETTING.maxFrameSize) {
    const isAllowed = value >= DEFAULT_MAX_FRAME_SIZE && value <= MAX_FRAME_SIZE;
    assertProtocol(isAllowed, ERROR_CODE.protocol, 'SETTINGS_MAX_FRAME_SIZE is out of range');
  } else if (name === SETTING.initialWindowSize) {
    assertProtocol(
      value <= MAX_WINDOW_SIZE,
      ERROR_CODE.flowControl,
      'SETTINGS_INITIAL_WINDOW_SIZE exceeds 2^31-1',
    );
  }
  return [name, value];
}
