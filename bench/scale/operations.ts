// What clients and operators do to a channel. They run in this order on one nsqd, so the destructive ones come last.

import { setTimeout as sleep } from 'node:timers/promises'

import { Client, type NsqdProcess, until } from '@tsq/testing'

import { WAIT_MS } from './states.ts'

const CHANNEL = 'topic=t&channel=c'

export interface Operation {
  readonly name: string
  /** The only state in which it has something to do. */
  readonly state?: string
  run(nsqd: NsqdProcess): Promise<unknown>
}

export const OPERATIONS: readonly Operation[] = [
  { name: 'publish', run: (nsqd) => nsqd.publish('t', '{"k":0}') },
  {
    name: 'connect',
    async run(nsqd) {
      using client = await Client.open(nsqd.tcpAddress)
      await client.subscribe('t', 'c', 0)
    },
  },
  {
    name: 'disconnect',
    async run(nsqd) {
      await nsqd.publish('t', '{"k":"new"}')
      {
        using client = await Client.open(nsqd.tcpAddress)
        await client.subscribe('t', 'c', 1)
        await client.until(() => client.messages.length > 0, WAIT_MS)
      }
      const isGone = async (): Promise<boolean> =>
        (await nsqd.channel('t', 'c'))?.in_flight_count === 0
      await until('the consumer is gone', isGone, { timeoutMs: WAIT_MS, everyMs: 1 })
    },
  },
  { name: 'stats', run: (nsqd) => nsqd.topics() },
  {
    name: 'peek',
    async run(nsqd) {
      for (const state of ['waiting', 'deferred', 'in_flight']) await peek(nsqd, state)
    },
  },
  {
    // The response waits for the next checkpoint, which takes up to a second.
    name: 'cancel',
    async run(nsqd) {
      const [message] = await peek(nsqd, 'waiting')
      if (message === undefined)
        throw new Error('cancel found no waiting message; add the operation "disconnect"')
      await nsqd.postOk(`/message/cancel?topic=t&id=${message.id}`)
    },
  },
  {
    name: 'checkpoint',
    async run(nsqd) {
      await nsqd.postOk('/pub?topic=t&defer=3000000', '{"k":0}')
      await sleep(1_500)
    },
  },
  {
    name: 'pause channel',
    run: (nsqd) => post(nsqd, `/channel/pause?${CHANNEL}`, `/channel/unpause?${CHANNEL}`),
  },
  {
    name: 'pause topic',
    async run(nsqd) {
      await nsqd.postOk('/topic/pause?topic=t')
      await nsqd.publish('t', '{"k":0}')
      await nsqd.postOk('/topic/unpause?topic=t')
    },
  },
  {
    name: 'copy',
    run: (nsqd) =>
      post(
        nsqd,
        '/channel/create?topic=t&channel=copy&from=channel:c',
        '/channel/delete?topic=t&channel=copy',
      ),
  },
  {
    name: 'restart',
    async run(nsqd) {
      await nsqd.stop(WAIT_MS)
      await nsqd.restart()
    },
  },
  {
    name: 'list dead',
    state: 'dead',
    run: (nsqd) => nsqd.requestOk('GET', `/dead/list?${CHANNEL}&where=json:/k=1`),
  },
  {
    name: 'drop dead',
    state: 'dead',
    async run(nsqd) {
      const url = `/dead/drop?${CHANNEL}&where=json:/k=1&limit=5000`
      let response: { last?: string } = {}
      do {
        const after = response.last === undefined ? '' : `&after=${response.last}`
        response = JSON.parse(await nsqd.requestOk('POST', url + after)) as typeof response
      } while (response.last !== undefined)
    },
  },
  {
    name: 'seek keeping unread',
    run: (nsqd) => post(nsqd, `/channel/seek?${CHANNEL}&to=end&keep_unread=true`),
  },
  { name: 'seek', run: (nsqd) => post(nsqd, `/channel/seek?${CHANNEL}&to=beginning`) },
  { name: 'empty', run: (nsqd) => post(nsqd, `/channel/empty?${CHANNEL}`) },
]

async function post(nsqd: NsqdProcess, ...urls: readonly string[]): Promise<void> {
  for (const url of urls) await nsqd.postOk(url)
}

async function peek(nsqd: NsqdProcess, state: string): Promise<readonly { readonly id: string }[]> {
  const text = await nsqd.requestOk('GET', `/peek?${CHANNEL}&state=${state}`)
  return (JSON.parse(text) as { messages: { id: string }[] }).messages
}
