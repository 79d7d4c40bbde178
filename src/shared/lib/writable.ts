// A type without `readonly`, for the module that owns a value and changes it in place.

export type Writable<T> = { -readonly [Key in keyof T]: T[Key] };
