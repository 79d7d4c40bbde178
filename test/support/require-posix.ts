// The tests and suites start nodes, which do not run on native Windows.

export function requirePosix(): void {
  if (process.platform !== 'win32') return;
  console.error('The tests and suites do not work on Windows: use WSL 2 (docs/install.md)');
  process.exit(1);
}
