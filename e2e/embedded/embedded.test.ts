import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'

import { Random, SEED, TempFolder, until } from '@tsq/testing'
import { Consumer, openBroker } from 'tsq'

const PROGRAM = path.resolve(import.meta.dirname, 'program.js')
const KILLS = 5

/** The output of a program, across all its restarts. */
interface Ledger {
  readonly published: Set<number>
  readonly handled: Set<number>
}

/** Runs the program until it has published the given number of further messages, then kills it. */
async function live(dataPath: string, ledger: Ledger, publishes: number): Promise<void> {
  const first = ledger.published.size
  const child = spawn(process.execPath, [PROGRAM, dataPath, String(first)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const closed = once(child, 'close')
  for await (const line of createInterface(child.stdout)) {
    const [what, number] = line.split(' ')
    ledger[what as keyof Ledger].add(Number(number))
    if (ledger.published.size >= first + publishes) child.kill('SIGKILL')
  }
  await closed
  assert.equal(child.signalCode, 'SIGKILL')
}

test('a program with an embedded broker loses nothing over repeated kills', async (t) => {
  using folder = new TempFolder('embedded')
  const dataPath = folder.at('queue')
  const seed = SEED
  t.diagnostic(`seed ${seed}`)
  const random = new Random(seed)
  const ledger: Ledger = { published: new Set(), handled: new Set() }
  for (let i = 0; i < KILLS; i++) await live(dataPath, ledger, random.between(100, 2_000))

  await using broker = await openBroker({ dataPath })
  const consumer = new Consumer({ topic: 'work', channel: 'hands', nsqd: broker, maxInFlight: 100 })
  consumer.run((message) => void ledger.handled.add(Number(message.text())))
  await until('everything published has been handled', () =>
    [...ledger.published].every((number) => ledger.handled.has(number)),
  )
  await consumer.close()
})

test('a program stays alive while its consumer runs, and exits when everything is closed', async () => {
  const code = `
    import { Consumer, openBroker } from 'tsq'
    const broker = await openBroker({ inMemory: true })
    const consumer = new Consumer({ topic: 't', channel: 'c', nsqd: broker })
    consumer.run(() => {})
    consumer.once('connect', () => setTimeout(async () => {
      console.log('still here')
      await consumer.close()
      await broker.close()
    }, 100).unref())
  `
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], {
    cwd: import.meta.dirname,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let printed = ''
  child.stdout.on('data', (bytes: Buffer) => (printed += bytes.toString()))
  await once(child, 'close')
  assert.deepEqual([printed, child.exitCode], ['still here\n', 0])
})
