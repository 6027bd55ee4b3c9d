/**
 * The flags with which the test runner has tuned V8 for this process (see scripts/test-runner/run-file.ts).
 * A simulation in a child process gets them too, which saves about a tenth of a short one's CPU time.
 */
export const V8_FLAGS: readonly string[] = process.execArgv.filter((flag) =>
  flag.startsWith('--interrupt-budget='),
)
