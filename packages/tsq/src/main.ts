import { runCommand } from '@tsq/daemon/command'

import { commands } from './commands.ts'

/** The `tsq` command. */
export async function main(argv: readonly string[]): Promise<void> {
  const [first = 'help', ...rest] = argv
  if (!/^--?version$/.test(first)) return runCommand(commands, [first, ...rest])
  if (rest.length > 0) process.stderr.write('tsq: --version ignores the rest of the command line\n')
  const { BUILT_WITH, printLast } = await import('@tsq/daemon')
  const { VERSION } = await import('@tsq/protocol')
  process.exitCode = printLast(`tsq v${VERSION} ${BUILT_WITH}\n`)
}
