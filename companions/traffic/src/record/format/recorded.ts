// The decoded records of a recording.

import type { CommandName } from '../../nsq/command-names.ts'

/** What identifies an nsqd besides the address that a client connected to. */
export interface RecordedServer {
  /** Whether the address that the client connected to is the nsqd's HTTP API. */
  readonly isHttp: boolean
  /** The server's address as it appears on the other side of each NAT, as host:port. */
  readonly aliases: readonly string[]
  /** The IP addresses of its machine, if the recording was made there. */
  readonly hosts: readonly string[]
  /** Set for an HTTP server that was reached over TLS. */
  readonly isTls?: true
}

export interface RecordedConnection {
  readonly number: number
  readonly client: string
  readonly nsqd: string
  readonly clientId: string
  /** A recording may lack it. */
  readonly server?: RecordedServer | undefined
}

export interface RecordedPublish {
  readonly kind: 'publish'
  /** Counts from 1 in each recording. */
  readonly sequence: number
  /** Microseconds since 1970. */
  readonly at: number
  readonly connection: RecordedConnection
  readonly topic: string
  /** Set for an HTTP publish to one channel. */
  readonly channel?: string
  readonly delayMs: number | undefined
  readonly command: CommandName
  /** As on the wire: that of an MPUB is a batch. */
  readonly body: Buffer
}

/** nsqd's response to a run of consecutive publishes. */
export interface RecordedOutcome {
  readonly kind: 'outcome'
  /** The sequence number of the first. */
  readonly sequence: number
  readonly count: number
  /** An error's code; empty for OK. */
  readonly code: string
}

/** An HTTP exchange that is not decoded yet. */
export interface RecordedExchange {
  readonly kind: 'exchange'
  /** Its `nsqd` is the HTTP server. */
  readonly connection: RecordedConnection
  readonly json: Buffer
  readonly requestBody: Buffer
  readonly responseBody: Buffer
}

export interface RecordedNote {
  readonly kind: 'note'
  readonly at: number
  readonly text: string
}

/** Bytes of the file that can't be read. */
export interface Damage {
  readonly kind: 'damage'
  readonly offset: number
  readonly bytes: number
  /** Whether it reaches the end of the file, as when the recorder was killed. */
  readonly isTail: boolean
}

export type Recorded = RecordedPublish | RecordedOutcome | RecordedExchange | RecordedNote | Damage

/** Records that were written together. */
export interface Records {
  /** The records other than publishes. */
  readonly others: readonly Exclude<Recorded, RecordedPublish>[]
  /** The total size of the publish bodies. */
  readonly bytes: number
  /** The times of its first and last publish; from infinity to 0 if it has none. */
  readonly from: number
  readonly to: number
  /** Whether its publishes are in the order of their times. */
  readonly isInOrder: boolean
  /** Decodes the publishes in batches on each call, because the objects take much more memory than their bytes. */
  publishes(): Iterable<readonly RecordedPublish[]>
}

export function recordsOf(records: readonly Recorded[]): Records {
  const publishes = records.filter((one) => one.kind === 'publish')
  return {
    others: records.filter((one) => one.kind !== 'publish'),
    bytes: publishes.reduce((sum, { body }) => sum + body.length, 0),
    from: publishes.reduce((least, { at }) => Math.min(least, at), Number.POSITIVE_INFINITY),
    to: publishes.reduce((most, { at }) => Math.max(most, at), 0),
    isInOrder: publishes.every(({ at }, index) => index === 0 || at >= publishes[index - 1]!.at),
    publishes: () => [publishes],
  }
}
