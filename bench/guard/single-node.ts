// The guard's workloads on one nsqd. They are those of the main benchmark, with a fixed number of messages.

import { writeFile } from 'node:fs/promises'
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
import { subDisk } from '../workloads/sub-disk.ts'
import { sub } from '../workloads/sub.ts'
import type { Workload } from '../workloads/workload.ts'
import type { GuardedWorkload } from './workload.ts'

interface Variant {
  readonly messages?: number
  /** The longest time to publish. */
  readonly seconds?: number
  /** Of all topics. */
  readonly setting?: readonly [name: string, value: string | number]
  readonly form?: Partial<Form>
  readonly flags?: readonly string[]
}

function guarded(name: string, workload: Workload, variant: Variant = {}): GuardedWorkload {
  const { messages = 1_000_000, seconds = 30, setting, form, flags = [] } = variant
  const options = { ...parseOptions([])!, messages, seconds, form: { ...PLAIN, ...form } }
  return {
    name,
    ...(setting && { needs: setting[0] }),
    async measure(nsqd: string, folder: string): Promise<number> {
      const args = [...flags]
      if (setting) {
        const config = join(folder, 'nsqd.toml')
        const line = `${setting[0]} = ${JSON.stringify(setting[1])}`
        await writeFile(config, `[[topics]]\nmatch = "*"\n${line}\n`)
        args.push(`--config=${config}`)
      }
      const target = { name, isPeer: false, ...startable(nsqd, args) }
      const { values, problems } = await workload.measure({ target, options, folder })
      if (problems.length > 0) throw new Error(problems.join('; '))
      if (values.serverMicros === undefined) throw new Error('cannot read CPU time from /proc')
      return values.serverMicros
    },
  }
}

function keyed(setting: string, keyCount?: number): Variant {
  const form = { isJson: true, ...(keyCount === undefined ? {} : { keyCount }) }
  return { messages: 400_000, setting: [setting, 'json:/id'], form }
}

export const SINGLE_NODE: readonly GuardedWorkload[] = [
  guarded('publish-batches', mpub),
  guarded('publish-awaited-2', pub(2), { messages: 60_000 }),
  guarded('publish-awaited-64', pub(64), { messages: 150_000 }),
  guarded('publish-synced', pub(2), { messages: 8_000, flags: ['--ack-after=fsync'] }),
  guarded('publish-deduplicated', mpub, keyed('dedupe_by')),
  guarded('consume', sub),
  guarded('consume-from-disk', subDisk),
  guarded('consume-with-headers', sub, { form: { isJson: true, hasHeaders: true } }),
  guarded('publish-and-consume', pubsub),
  guarded('fan-out', fanout(8), { messages: 2_000_000 }),
  guarded('keyed-drain', sub, keyed('order_by')),
  guarded('keyed-drain-10000-keys', sub, keyed('order_by', 10_000)),
  guarded('fair-drain-1000-keys', sub, keyed('fair_by', 1_000)),
  guarded('deferred', deferred, { messages: 50_000, seconds: 3 }),
  guarded('dead-letters', deadLetter, { messages: 200_000, setting: ['max_attempts', 1] }),
]
