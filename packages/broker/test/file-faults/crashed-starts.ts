// Fails each file call of a start that follows a kill, in each way. The killed process had stored dead letters that its
// checkpoint does not reflect yet, so the start must read them or fail.

import assert from 'node:assert/strict'

import type { UnreadableFile } from '../../src/log/files.ts'
import type { ManualBroker } from '../support/manual-broker.ts'
import { type Case, casesOf } from './failed-calls.ts'
import { FailingFiles } from './failing-files.ts'
import { CHANNEL, nameIn } from './ledger.ts'
import { Clients, discard, type Level, prepare, type Prepared, startBroker } from './workload.ts'

const DOOMED = Array.from({ length: 6 }, (_, i) => `doomed-${i}`)

const killed = new Map<Level, Prepared>()

async function killAfterDeadLetters(level: Level): Promise<Prepared> {
  const { files, ledger, wallMs } = await prepare(level)
  const broker = startBroker(files, level, wallMs)
  await new Clients(broker, ledger).consume('failing', { fail: /./ })
  const state = { files: files.afterKill(), ledger, wallMs: broker.clock.wallMs() }
  discard(broker)
  return state
}

async function afterKill(level: Level): Promise<Prepared> {
  const known = killed.get(level) ?? (await killAfterDeadLetters(level))
  killed.set(level, known)
  return { ...known, files: known.files.afterKill(), ledger: known.ledger.copy() }
}

export async function listStartCases(level: Level): Promise<Case[]> {
  const { files, wallMs } = await afterKill(level)
  const failing = new FailingFiles(files)
  const broker = startBroker(failing.files, level, wallMs)
  const cases = casesOf(level, failing.calls)
  discard(broker)
  return cases
}

export async function runStart(fault: Case): Promise<void> {
  const { level } = fault
  const { files, ledger, wallMs } = await afterKill(level)
  const failing = new FailingFiles(files, fault)
  let broker: ManualBroker | undefined
  try {
    broker = startBroker(failing.files, level, wallMs)
  } catch (error) {
    const last = failing.failedSince(0).at(-1)
    if (last === undefined || !('code' in (error as Error))) throw error
    // A call on a descriptor does not know its file.
    if (!last.traits.includes('named'))
      assert.equal((error as UnreadableFile).file, last.file, 'the error names no file')
  }
  failing.repair()
  broker ??= startBroker(failing.files, level, wallMs)
  const clients = new Clients(broker, ledger)
  await clients.consume('failing', { fail: /./ })
  const reader = broker.subscribe(`failing.${CHANNEL}.dead`, 'kept')
  await clients.pass(5_000)
  const letters = reader.deliveries.map(({ body }) => nameIn(body))
  discard(broker)
  assert.deepEqual(letters.toSorted(), DOOMED, 'each message has one dead letter')
}
