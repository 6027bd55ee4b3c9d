import type { StreamInfo } from '@nats-io/jetstream'

import type { StreamView } from '../stream/replica-streams.ts'
import { codeOf, ERROR, type NatsRequests, parseResponse } from './api.ts'

/** More than NATS needs to describe one stream. */
const INFO_BYTES = 2 * 1024
/** NATS's page size for `STREAM.LIST`, which a request cannot lower. */
const PAGE_STREAMS = 256
/** As long as `STREAM.LIST` waits for the leader of a stream. */
const LEADER_MS = 4_000

interface Page<T> {
  readonly total: number
  readonly limit: number
  readonly streams: readonly T[] | null
  /** Streams without a leader. */
  readonly missing?: readonly string[] | null
}

export interface StreamList {
  readonly led: readonly StreamInfo[]
  /** Stream names. The library's list omits these streams, so they would appear deleted. */
  readonly leaderless: readonly string[]
}

/** All streams with a subject that matches. */
export async function listStreams(nats: NatsRequests, subject: string): Promise<StreamList> {
  if (nats.maxResponseBytes < PAGE_STREAMS * INFO_BYTES) {
    const pages = await pagesOf<string>(nats, 'NAMES', subject)
    const names = pages.flatMap(({ streams }) => streams ?? [])
    // With room for streams that are created meanwhile.
    if (2 * names.length * INFO_BYTES > nats.maxResponseBytes) return listOneByOne(nats, names)
  }
  const pages = await pagesOf<StreamInfo>(nats, 'LIST', subject)
  const all = pages.flatMap(({ streams }) => streams ?? [])
  const leaderless = [
    ...pages.flatMap(({ missing }) => missing ?? []),
    // A replica that has lost its leader answers in its place, and may lack acknowledged records.
    ...all.filter(({ cluster }) => cluster && !cluster.leader).map(({ config }) => config.name),
  ]
  return {
    led: all.filter(({ config }) => !leaderless.includes(config.name)),
    leaderless: [...new Set(leaderless)],
  }
}

async function pagesOf<T>(nats: NatsRequests, verb: string, subject: string): Promise<Page<T>[]> {
  const pages: Page<T>[] = []
  for (let offset = 0; offset < (pages[0]?.total ?? 1); offset += pages[0]!.limit) {
    const query = JSON.stringify({ subject, offset })
    const page = parseResponse(await nats.request(`$JS.API.STREAM.${verb}`, query)) as Page<T>
    pages.push(page)
    // Creating or deleting a stream shifts the others between pages.
    if (page.total !== pages[0]!.total) throw new Error('replica streams changed meanwhile')
  }
  return pages
}

async function listOneByOne(nats: NatsRequests, names: readonly string[]): Promise<StreamList> {
  const led: StreamInfo[] = []
  const leaderless: string[] = []
  const describe = async (name: string): Promise<void> => {
    try {
      const response = await nats.request(`$JS.API.STREAM.INFO.${name}`, '', {}, LEADER_MS)
      const info = parseResponse(response) as StreamInfo
      if (info.cluster?.leader) led.push(info)
      else leaderless.push(name)
    } catch (error) {
      if (codeOf(error) !== ERROR.noStream) leaderless.push(name)
    }
  }
  await Promise.all(names.map(describe))
  return { led, leaderless }
}

/** Which records a stream's leader has. */
export function rangeOf({
  messages,
  first_seq: first,
  last_seq: last,
}: StreamInfo['state']): Pick<StreamView, 'first' | 'last' | 'isContiguous'> {
  // A stream that never had a message reports 0 as its first sequence.
  if (messages === 0) return { first: last + 1, last, isContiguous: true }
  return { first, last, isContiguous: messages === last - first + 1 }
}
