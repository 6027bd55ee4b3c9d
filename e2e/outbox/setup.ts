// A database with an outbox, relays, and a reader of what arrived.

import { execFile } from 'node:child_process'

import { DaemonProcess, type NsqdProcess, scriptOf, until } from '@tsq/testing'
import { Client } from 'pg'
import { Admin, Consumer, type Message, openBroker, type OutboxRelay, startOutboxRelay } from 'tsq'

const TSQ = scriptOf('tsq')

export function outboxCommand(
  ...args: readonly string[]
): Promise<{ code: number; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [TSQ, 'outbox', ...args], (error, out, err) => {
      resolve({ code: Number(error?.code ?? 0), out, err })
    })
  })
}

export function startRelay(
  url: string,
  nsqd: NsqdProcess,
  ...flags: readonly string[]
): Promise<DaemonProcess> {
  return startRelayWith(
    url,
    `--nsqd-tcp-address=${nsqd.tcpAddress}`,
    `--nsqd-http-address=${nsqd.httpAddress}`,
    ...flags,
  )
}

/** @param flags must name nsqd or nsqlookupd. */
export async function startRelayWith(
  url: string,
  ...flags: readonly string[]
): Promise<DaemonProcess> {
  const addresses = [`--postgres-url=${url}`, '--http-address=127.0.0.1:0']
  const command = [process.execPath, TSQ, 'outbox', 'relay', ...addresses, ...flags]
  const relay = new DaemonProcess(command, ['HTTP'], { name: 'the relay' })
  await relay.listening()
  return relay
}

export interface LocalRelay extends AsyncDisposable {
  readonly relay: OutboxRelay
  readonly log: readonly string[]
  /** The number of messages in the topic `t`, which does not deduplicate. */
  stored(): Promise<number>
}

/** A relay in this process, with a broker of its own. */
export async function localRelay(postgresUrl: string, table: string): Promise<LocalRelay> {
  const nsqd = await openBroker({ inMemory: true })
  const admin = new Admin({ nsqd })
  await admin.setTopicSettings('t', { order_by: 'key' })
  const log: string[] = []
  const add = (line: string): void => void log.push(line)
  const logger = { debug: add, info: add, warn: add, error: add }
  const relay = await startOutboxRelay({ postgresUrl, table, nsqd, logger }).catch(
    async (error) => {
      await nsqd.close()
      throw error
    },
  )
  return {
    relay,
    log,
    stored: async () =>
      (await admin.listTopics()).topics.find(({ name }) => name === 't')?.depth ?? 0,
    async [Symbol.asyncDispose]() {
      await relay.close()
      await nsqd.close()
    },
  }
}

export async function metric(relay: DaemonProcess, name: string): Promise<number> {
  return Number(new RegExp(`^${name} (.*)$`, 'm').exec(await relay.get('/metrics'))![1])
}

export async function connect(url: string): Promise<Client & AsyncDisposable> {
  const client = new Client({ connectionString: url })
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}

export function emptied(client: Client, table = 'tsq_outbox'): Promise<void> {
  const isEmpty = async (): Promise<boolean> =>
    (await client.query(`SELECT FROM ${table} LIMIT 1`)).rowCount === 0
  return until(`${table} is empty`, isEmpty, { timeoutMs: 120_000, everyMs: 20 })
}

/** Every message of a channel that has had no consumer, in the order of storage. */
export async function readAll(
  nsqd: NsqdProcess,
  topic: string,
  channel: string,
): Promise<Message[]> {
  const messages: Message[] = []
  const options = { topic, channel, nsqd: nsqd.tcpAddress, headers: true, maxInFlight: 1_000 }
  await using consumer = new Consumer(options)
  consumer.run((message) => void messages.push(message))
  await nsqd.drained(topic, channel, 120_000)
  return messages
}
