// Names a file argument in messages.

export const inputName = (path: string): string => (path === '-' ? 'standard input' : path);
