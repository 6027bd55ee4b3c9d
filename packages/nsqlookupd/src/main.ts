import { runDaemon } from '@tsq/daemon'

import { Nsqlookupd } from './nsqlookupd.ts'
import { nsqlookupdOptions, nsqlookupdRules } from './options.ts'
import { VERSION_TEXT } from './version.ts'

/** Runs nsqlookupd until the process exits. */
export function main(argv: readonly string[]): Promise<void> {
  return runDaemon({
    program: 'nsqlookupd',
    table: nsqlookupdOptions,
    rules: nsqlookupdRules,
    versionText: VERSION_TEXT,
    argv,
    start: (values, logger) => Nsqlookupd.start(values, logger),
  })
}
