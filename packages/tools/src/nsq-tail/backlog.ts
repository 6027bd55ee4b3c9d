// A topic hands its backlog to its first channel. If that channel is ephemeral, the backlog is deleted with it.

import { readNsqdSecret } from '@tsq/admin'
import { Admin, AdminError, type AdminOptions } from '@tsq/admin/api'

import { logLine } from '../common/go-log.ts'
import type { NsqTailOptions } from './options.ts'

/** Resolves if the user agrees or cannot be asked, and rejects otherwise. */
export type Confirm = (question: string) => Promise<unknown>

/** nsqd's default `--mem-queue-size`, beyond which an ephemeral channel drops messages. */
const EPHEMERAL_CAPACITY = 10_000
const REQUEST_TIMEOUT_MS = 3_000

/** Reports each backlog that an ephemeral channel would take, and asks if part of it would not even be printed. */
export async function guardBacklog(
  values: NsqTailOptions,
  servers: Pick<AdminOptions, 'lookupd' | 'nsqd'>,
  confirm: Confirm,
): Promise<void> {
  if (values.channel !== '' && !values.channel.endsWith('#ephemeral')) return
  const tls = values.consumerOpt.consumer.lookupdTls
  for (const topic of values.topics) {
    const backlog = await backlogOf(
      topic,
      { ...servers, tls },
      readNsqdSecret(values.nsqdSecretFile),
    )
    if (backlog === 0) continue
    logLine(
      `topic ${topic} has no channel, so this consumes its backlog of ${backlog}; to keep a backlog, run "tsq channel create ${topic} <channel>" first`,
    )
    const unprinted = backlog - Math.min(values.count || Infinity, EPHEMERAL_CAPACITY)
    if (unprinted > 0) await confirm(`Discard up to ${unprinted} of them without printing?`)
  }
}

async function backlogOf(
  topic: string,
  servers: Pick<AdminOptions, 'lookupd' | 'nsqd' | 'tls'>,
  authSecret: string,
): Promise<number> {
  const unchecked = (reason: string): void =>
    logLine(`cannot check whether topic ${topic} has a backlog without a channel: ${reason}`)
  try {
    using admin = new Admin({
      ...servers,
      authSecret,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      allowPartial: true,
    })
    const { nodes, failed } = await admin.stats({ topic })
    for (const { message } of failed) unchecked(message)
    return nodes
      .flatMap(({ topics }) => topics)
      .reduce((sum, { channels, depth }) => sum + (channels.length === 0 ? depth : 0), 0)
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (error.code !== 'TOPIC_NOT_FOUND') unchecked(error.message)
    return 0
  }
}
