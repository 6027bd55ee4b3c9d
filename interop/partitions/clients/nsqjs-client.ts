// Publishes and consumes with nsqjs, driven by commands on standard input. client-process.ts documents the protocol.

import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

// nsqjs has no type declarations.
interface Message {
  readonly id: string
  readonly body: Buffer
  finish(): void
  requeue(): void
}

interface Connection extends EventEmitter {
  connect(): void
}

interface Writer extends Connection {
  readonly ready: boolean
  publish(topic: string, body: string, done: (error?: Error | null) => void): void
}

interface Nsqjs {
  readonly Reader: new (topic: string, channel: string, options: object) => Connection
  readonly Writer: new (host: string, port: number, options: object) => Writer
}

/** In seconds. Without `idleTimeout`, nsqjs never notices a machine that has vanished. */
const TIMEOUTS = { heartbeatInterval: 10, idleTimeout: 20 }

const nsq = createRequire(import.meta.url)('nsqjs') as Nsqjs
const [topic = '', channel = '', source = '', ...flags] = process.argv.slice(2)
const usesDefaults = flags.includes('--defaults')
const inFlight = new Map<string, Message>()
const writers = new Map<string, Writer>()

function logError(error: Error): void {
  console.error(new Date().toISOString(), error.message)
}

function consume(): void {
  const reader = new nsq.Reader(topic, channel, {
    [flags.includes('--nsqd') ? 'nsqdTCPAddresses' : 'lookupdHTTPAddresses']: [source],
    ...(usesDefaults ? {} : { ...TIMEOUTS, lookupdPollInterval: 1, maxInFlight: 200 }),
  })
  let count = 0
  reader.on('message', (message: Message) => {
    const token = String(++count)
    inFlight.set(token, message)
    // nsqjs does not say which nsqd delivered a message.
    console.log(`message ${token} - ${message.id} ${message.body.toString()}`)
  })
  reader.on('error', logError)
  reader.connect()
}

/** A writer does not reconnect, so a closed one is replaced. */
function writerFor(address: string): Writer {
  const existing = writers.get(address)
  if (existing !== undefined) return existing
  const [host = '', port] = address.split(':')
  const writer = new nsq.Writer(host, Number(port), usesDefaults ? {} : TIMEOUTS)
  writer.on('error', logError)
  writer.on('closed', () => writers.delete(address))
  writer.connect()
  writers.set(address, writer)
  return writer
}

function publish(token: string, address: string, body: string): void {
  const report = (error?: Error | null): void => {
    console.log(error ? `failed ${token} ${JSON.stringify(error.message)}` : `ok ${token}`)
  }
  const writer = writerFor(address)
  if (writer.ready) writer.publish(topic, body, report)
  else report(new Error('not connected'))
}

consume()
console.log('ready')
for await (const line of createInterface({ input: process.stdin })) {
  const [command, token = '', address = '', body = ''] = line.split(' ')
  if (command === 'publish') {
    publish(token, address, body)
  } else {
    if (command === 'fail') inFlight.get(token)!.requeue()
    else inFlight.get(token)!.finish()
    inFlight.delete(token)
  }
}
process.exit()
