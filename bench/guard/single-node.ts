// The guard's workloads on one nsqd. They are those of the main benchmark, with a fixed number of messages.

import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { parseOptions } from '../command-line.ts'
import type { Form } from '../generators/job.ts'
import { PLAIN } from '../options.ts'
import { startable } from '../targets.ts'
import { deadLetter } from '../workloads/dead-letter.ts'
import { deferred } from '../workloads/deferred.ts'
import { fanout } from '../workloads/fanout.ts'
import { mpub } from '../workloads/mpub.ts'
import { pub } from '../workloads/pub.ts'
import { pubsub } from '../workloads/pubsub.ts'
import { startWarm } from '../workloads/setup.ts'
import { subDisk } from '../workloads/sub-disk.ts'
import { sub } from '../workloads/sub.ts'
import type { Measurement, RepeatableWorkload, Run, Workload } from '../workloads/workload.ts'
import { type GuardedWorkload, type Runs, UNSYNCED } from './workload.ts'

interface Variant {
  readonly messages?: number
  /** The longest time to publish. */
  readonly seconds?: number
  /** Of all topics. */
  readonly setting?: readonly [name: string, value: string | number]
  readonly form?: Partial<Form>
  readonly flags?: readonly string[]
}

function costOf({ values, problems }: Measurement): number {
  if (problems.length > 0) throw new Error(problems.join('; '))
  if (values.serverMicros === undefined) throw new Error('cannot read CPU time from /proc')
  return values.serverMicros
}

async function* onOneNsqd(workload: RepeatableWorkload, run: Run): Runs {
  await using nsqd = await startWarm(run)
  for (;;) {
    const cost = costOf(await workload.measureOn(nsqd, run.options))
    for (const topic of await nsqd.topics())
      await nsqd.postOk(`/topic/delete?topic=${topic.topic_name}`)
    yield cost
  }
}

async function* onNewNsqds(workload: Workload, run: Run): Runs {
  for (;;) {
    const folder = await mkdtemp(join(run.folder, 'run-'))
    yield costOf(await workload.measure({ ...run, folder }))
  }
}

function guarded(
  name: string,
  workload: Workload | RepeatableWorkload,
  variant: Variant = {},
): GuardedWorkload {
  const { messages = 500_000, seconds = 30, setting, form, flags = UNSYNCED } = variant
  const options = { ...parseOptions([])!, messages, seconds, form: { ...PLAIN, ...form } }
  return {
    name,
    ...(setting && { needs: setting[0] }),
    async *runs(nsqd: string, folder: string): Runs {
      const args = [...flags]
      if (setting) {
        const config = join(folder, 'nsqd.toml')
        const line = `${setting[0]} = ${JSON.stringify(setting[1])}`
        await writeFile(config, `[[topics]]\nmatch = "*"\n${line}\n`)
        args.push(`--config=${config}`)
      }
      const target = { name, isPeer: false, ...startable(nsqd, args) }
      const run = { target, options, folder }
      yield* 'measureOn' in workload ? onOneNsqd(workload, run) : onNewNsqds(workload, run)
    },
  }
}

function keyed(setting: string, keyCount?: number): Variant {
  const form = { isJson: true, ...(keyCount === undefined ? {} : { keyCount }) }
  return { messages: 400_000, setting: [setting, 'json:/id'], form }
}

const RANDOM_KEYS: Variant = {
  messages: 600_000,
  form: { isJson: true, keyCount: 1_000, hasRandomKeys: true },
}

/** One backlog whose keys come in random order. The first workload ignores them. */
export const RANDOM_KEY_DRAINS: readonly GuardedWorkload[] = [
  guarded('plain-drain-random-keys', sub, RANDOM_KEYS),
  guarded('keyed-drain-random-keys', sub, { ...RANDOM_KEYS, setting: ['order_by', 'json:/id'] }),
  guarded('fair-drain-random-keys', sub, { ...RANDOM_KEYS, setting: ['fair_by', 'json:/id'] }),
]

export const SINGLE_NODE: readonly GuardedWorkload[] = [
  guarded('publish-batches', mpub),
  guarded('publish-awaited-2', pub(2), { messages: 20_000 }),
  guarded('publish-awaited-64', pub(64), { messages: 50_000 }),
  guarded('publish-synced', pub(2), { messages: 4_000, flags: ['--ack-after=fsync'] }),
  guarded('publish-deduplicated', mpub, keyed('dedupe_by')),
  guarded('consume', sub),
  guarded('consume-from-disk', subDisk),
  guarded('consume-with-headers', sub, { form: { isJson: true, hasHeaders: true } }),
  guarded('publish-and-consume', pubsub),
  guarded('fan-out', fanout(8), { messages: 1_000_000 }),
  guarded('keyed-drain', sub, keyed('order_by')),
  guarded('keyed-drain-10000-keys', sub, keyed('order_by', 10_000)),
  guarded('fair-drain-1000-keys', sub, keyed('fair_by', 1_000)),
  ...RANDOM_KEY_DRAINS.slice(1),
  guarded('deferred', deferred, { messages: 25_000, seconds: 1 }),
  guarded('dead-letters', deadLetter, { messages: 100_000, setting: ['max_attempts', 1] }),
]
