// The dimensions that are scaled, and what is measured at each size.

import type { MetricName } from '../metrics.ts'
import type { Options } from '../options.ts'
import { fanout } from '../workloads/fanout.ts'
import { createTopics } from '../workloads/idle-topics.ts'
import { mpub } from '../workloads/mpub.ts'
import { pub } from '../workloads/pub.ts'
import { prepareBacklog } from '../workloads/setup.ts'
import type { Workload } from '../workloads/workload.ts'
import { restarted } from './restarted.ts'

export interface Axis {
  readonly name: string
  /** What grows. */
  readonly title: string
  readonly sizes: readonly number[]
  readonly metrics: readonly MetricName[]
  at(size: number): { readonly workload: Workload; readonly options?: Partial<Options> }
}

/** Caps a command's size, so that large messages do not exceed nsqd's limit. */
const COMMAND_BYTES = 1_000_000
const BATCH = 200
const KIB = 1_024

const amongTopics = restarted('among-topics', (nsqd, { topics }) => createTopics(nsqd, topics))
const behindBacklog = restarted('behind-backlog', (nsqd, options) =>
  prepareBacklog(nsqd, options, 'backlog'),
)

export const AXES: readonly Axis[] = [
  {
    name: 'size',
    title: 'bytes of a message, published in batches of up to 200',
    sizes: [16, 64, 200, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576],
    metrics: ['rate', 'megabytesPerSecond', 'serverMicros'],
    at: (bodyBytes) => {
      const batch = Math.max(1, Math.min(BATCH, Math.floor(COMMAND_BYTES / bodyBytes)))
      return { workload: mpub, options: { bodyBytes, batch } }
    },
  },
  {
    name: 'batch',
    title: 'messages in a batch',
    sizes: [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000],
    metrics: ['rate', 'serverMicros'],
    at: (batch) => ({ workload: mpub, options: { batch } }),
  },
  {
    name: 'connections',
    title: 'connections, each of which publishes and waits for its OK',
    sizes: [1, 2, 4, 16, 64, 256, 1_000, 4_000, 10_000],
    metrics: ['rate', 'serverMicros', 'peakMb'],
    at: (connections) => ({ workload: pub(connections) }),
  },
  {
    name: 'channels',
    title: 'channels, each of which gets every message',
    sizes: [1, 2, 4, 8, 16, 64, 256, 1_000],
    metrics: ['rate', 'serverMicros', 'peakMb'],
    at: (channels) => ({ workload: fanout(channels) }),
  },
  {
    name: 'topics',
    title: 'topics with a channel that are there beside the one in use',
    sizes: [1, 10, 100, 1_000, 10_000, 100_000],
    metrics: ['rate', 'residentMb', 'startSeconds'],
    at: (topics) => ({ workload: amongTopics, options: { topics } }),
  },
  {
    name: 'backlog',
    title: 'MiB that wait on a channel, in messages of 1 KiB',
    sizes: [1, 10, 100, 1_000, 5_000, 10_000, 20_000, 50_000],
    metrics: ['rate', 'residentMb', 'startSeconds'],
    at: (mebibytes) => ({
      workload: behindBacklog,
      options: { bodyBytes: KIB, messages: mebibytes * KIB },
    }),
  },
]
