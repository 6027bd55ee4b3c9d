// Cuts the power after every change while the messages of a failed node are dead-lettered and replaced into the logs
// of the node that has adopted them. Once the adopted logs count as settled, their data is gone for good.

import assert from 'node:assert/strict'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { RestoredTopics } from '../../src/mounts/restored-topics.ts'
import { DATA_PATH, type ManualBroker } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { CHANNEL, Ledger, SYNCED_MS } from './ledger.ts'
import { CUTS } from './power-cuts.ts'
import { Clients, discard, type Level, type Prepared, startBroker } from './workload.ts'

const ADOPTED = { dataPath: `${DATA_PATH}/adopted`, nodeId: 7 }
const ADOPTER = 8
const LATER = { delayMs: 1_800_000 }

/** A data path with a synced copy of the failed node's topics. */
async function prepareCopy(level: Level): Promise<Prepared> {
  const clock = new ManualClock()
  const files = new RecordingFiles(clock, { writesBeforeReplacing: false, blockBytes: 4096 })
  const broker = startBroker(files, level, clock.wallMs())
  const ledger = new Ledger()
  const clients = new Clients(broker, ledger)
  for (const topic of ['failing', 'jobs']) broker.channel(topic, CHANNEL)
  for (let i = 0; i < 3; i++) clients.publish('failing', `doomed-${i}`)
  clients.publish('jobs', 'replaced', LATER)
  await clients.pass(SYNCED_MS)
  await broker.close()
  files.makeFolder(ADOPTED.dataPath)
  files.rename(`${DATA_PATH}/topics`, `${ADOPTED.dataPath}/topics`)
  return { files: files.afterKill(), ledger, wallMs: broker.clock.wallMs() + SYNCED_MS }
}

/**
 * @param latencyMs how long each sync in the background takes.
 * @param isChosen whether to check the state with this number.
 * @returns how many crash states were checked.
 */
export async function enumerateAdoptionCuts(
  level: Level,
  latencyMs: number,
  isChosen = (_state: number): boolean => true,
): Promise<number> {
  const { files, ledger, wallMs } = await prepareCopy(level)
  const broker = startBroker(files, level, wallMs, ADOPTER)
  const adoption = { isSettled: false }
  const violations = new Set<string>()
  let states = 0
  let checked = 0
  const cutPower = (when: string, isForced = false): void => {
    for (const [name, cut] of Object.entries(CUTS)) {
      if (!isChosen(states++) && !isForced) continue
      checked += 1
      const left = files.afterChosenCut(
        (file) => cut.fateOf(file),
        (folder) => cut.keepsNames(folder),
      )
      const next = startBroker(left, level, broker.clock.wallMs(), ADOPTER)
      const mount = adoption.isSettled ? undefined : adopt(next)
      try {
        ledger.check(next, level === 'fsync' ? Infinity : wallMs, 0)
      } catch (error) {
        violations.add(`${when}, if ${name}: ${(error as Error).message}`)
      }
      for (const part of mount?.topics ?? []) part.exit()
      discard(next)
    }
  }
  files.delay = (finish) => void broker.clock.after(latencyMs, finish)
  const adopted = adopt(broker)
  files.onChange = ({ kind, file }) => cutPower(`after ${kind} ${file}`)
  adopted.onSettled = () => {
    adoption.isSettled = true
    cutPower('when settled', true)
  }
  const clients = new Clients(broker, ledger)
  await clients.consume('failing', { fail: /./ })
  clients.publish('jobs', 'replaced', { ...LATER, version: 2 })
  await clients.pass(SYNCED_MS + 20 * latencyMs)
  assert.ok(adoption.isSettled, 'every adopted message has moved')
  assert.deepEqual([...violations].slice(0, 5), [])
  discard(broker)
  return checked
}

function adopt(broker: ManualBroker): RestoredTopics {
  const adopted = new RestoredTopics(broker, ADOPTED)
  broker.pass(10)
  return adopted
}
