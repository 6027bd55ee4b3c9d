// The one place that knows the former shapes of stored settings. See docs/dev/migrations.md.
// The migration of a partitioned topic's routing needs its leaders, and so is in `@tsq/cluster`:
// `partitions/migrations/number-keys.ts`.

import type { ChannelMigration } from '@tsq/broker'

import { declarationVersion } from './declaration-version.ts'
import { rateScope } from './rate-scope.ts'

/** Oldest first. Each gets the result of those before it. */
const CHANNEL_MIGRATIONS: readonly ChannelMigration[] = [declarationVersion, rateScope]

export const migrateChannel: ChannelMigration = (stored) =>
  CHANNEL_MIGRATIONS.reduce(
    (change, migrate) => ({
      ...change,
      ...migrate({ ...stored, own: { ...stored.own, ...change } }),
    }),
    {},
  )
