import { runDaemon } from '@tsq/daemon'
import { runCommand } from '@tsq/daemon/command'

import { hashPasswordCommand } from './auth/hash-password.ts'
import { Nsqadmin } from './nsqadmin.ts'
import { nsqadminOptions, nsqadminRules } from './options.ts'
import { VERSION_TEXT } from './version.ts'

/** Runs nsqadmin until the process exits, or the `hash-password` command. */
export async function main(argv: readonly string[]): Promise<void> {
  if (argv[0] === 'hash-password') {
    const entry = { name: 'nsqadmin hash-password', summary: 'hash a password for --user' }
    await runCommand([{ ...entry, load: async () => hashPasswordCommand }], argv.slice(1))
    return
  }
  await runDaemon({
    program: 'nsqadmin',
    table: nsqadminOptions,
    rules: nsqadminRules,
    versionText: VERSION_TEXT,
    argv,
    start: (values, logger) => Nsqadmin.start(values, logger),
  })
}
