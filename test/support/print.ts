// Progress output of the suites.

export const print = (line: string): void => void process.stdout.write(`${line}\n`);
