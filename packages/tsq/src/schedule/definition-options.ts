// The flags that define a schedule.

import { defineOptions, integer, text } from '@tsq/daemon'
import { MAX_PRIORITY } from '@tsq/protocol'

import { withoutDefault } from '../common/selector.ts'

const group = 'Schedule'

const option = (flag: string, doc: string) =>
  withoutDefault(text({ flag, default: '', group, doc }))

export const definitionOptions = defineOptions({
  cron: option('cron', 'when to publish: five cron fields, or six with the second first'),
  zone: option('zone', 'IANA time zone of --cron, such as Europe/Berlin; UTC by default'),
  every: option('every', 'interval to publish at, such as 10m, instead of --cron'),
  key: option(
    'key',
    "ordering key of the schedule's messages; with order_by=key, runs then do not overlap",
  ),
  id: option(
    'id',
    'id of its messages; with track_ids=yes, a run is skipped while the last one is pending',
  ),
  jobName: option('job-name', 'name of its jobs, by which a Queue chooses their handler'),
  priority: integer({
    flag: 'priority',
    default: 0,
    min: -MAX_PRIORITY,
    max: MAX_PRIORITY,
    group,
    doc: 'priority of its messages, for a channel with priorities=yes; the lowest goes first',
  }),
  maxAttempts: withoutDefault(
    integer({
      flag: 'max-attempts',
      default: 0,
      min: 1,
      group,
      doc: 'max_attempts of its messages, for a channel with message_retries=yes',
    }),
  ),
  retry: option(
    'retry',
    'backoff of its messages, such as 1s..10m or off, for a channel with message_retries=yes',
  ),
  maxRunTime: option(
    'max-run-time',
    'limit on the run time of each attempt of its messages, such as 10m',
  ),
  missed: option(
    'missed',
    'what to publish after more than a minute of downtime: once (the default), skip or all',
  ),
  maxMissed: withoutDefault(
    integer({
      flag: 'max-missed',
      default: 0,
      min: 1,
      group,
      doc: 'with --missed=all: how many of the latest missed runs to publish; 100 by default',
    }),
  ),
})
