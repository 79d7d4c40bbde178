// A validation error in user input. The message quotes the input, so return the message to the user
// but never log it.

export class InputError extends Error {
  override readonly name = 'InputError';
  /**
   * Field path with the keys as written, such as `instances[3].servicePort`; '' for the whole
   * input.
   */
  readonly field: string;

  constructor(field: string, problem: string) {
    super(field === '' ? problem : `${field}: ${problem}`);
    this.field = field;
  }
}
