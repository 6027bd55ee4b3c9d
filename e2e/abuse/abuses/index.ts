import type { Abuse } from './abuse.ts'
import { identifies, rdyFlood, unreadErrors } from './commands.ts'
import { deflateNops, snappyNops } from './compressed.ts'
import { subs, tlsHellos } from './connections.ts'
import { mpubHeld, plainPubs } from './publishes.ts'
import { httpCalls, httpChunks, httpPings, httpVisits } from './requests.ts'

export type { Abuse }

/** The baseline for the others. */
const nothing: Abuse = { name: 'nothing', about: 'nobody else is there', run: async () => {} }

export const tcpAbuses: readonly Abuse[] = [
  snappyNops,
  deflateNops,
  plainPubs,
  identifies,
  unreadErrors,
  mpubHeld,
  subs,
  tlsHellos,
  rdyFlood,
]

export const abuses: readonly Abuse[] = [
  nothing,
  ...tcpAbuses,
  httpPings,
  httpVisits,
  httpCalls,
  httpChunks,
]
