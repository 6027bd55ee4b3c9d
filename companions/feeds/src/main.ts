import { runDaemon } from '@tsq/daemon'
import type { Service } from '@tsq/daemon/command'

import { Demo } from './demo/demo.ts'
import { demoOptions } from './demo/options.ts'
import { Feeds } from './feeds.ts'
import { feedsOptions, feedsRules } from './options.ts'
import { VERSION_TEXT } from './version.ts'

export const feedsCommand: Service = {
  options: feedsOptions,
  hasConfig: true,
  hasVersion: true,
  examples: ['--config=feeds.toml --api-secret-file=secrets'],
  notes: [
    "It implements version 1.0 of Stream's feeds API (getstream.io), for use with Stream's clients; see [the feeds guide](../../guides/companions/feeds.md) and [the HTTP reference](../feeds-http.md). Feeds are stored in LevelDB, in `feeds.level` under the data path, or with `--postgres-url` in the table `tsq_feeds`.",
    'SIGINT and SIGTERM complete current requests and in-flight messages, then close the store. Messages left in nsqd are processed after the next start.',
  ],
  main: (argv) =>
    runDaemon({
      program: 'feeds',
      table: feedsOptions,
      rules: feedsRules,
      versionText: VERSION_TEXT,
      argv,
      start: (values, logger, { stop }) => Feeds.start(values, logger, stop),
    }),
}

export const demoCommand: Service = {
  options: demoOptions,
  hasConfig: true,
  hasVersion: true,
  examples: ['--feeds-http-address=127.0.0.1:4190'],
  notes: ['`tsq up --demo=feeds` starts it together with a cluster and the feeds service.'],
  main: (argv) =>
    runDaemon({
      program: 'tsq feeds demo',
      table: demoOptions,
      versionText: VERSION_TEXT,
      argv,
      start: (values, logger) => Demo.start(values, logger),
    }),
}
