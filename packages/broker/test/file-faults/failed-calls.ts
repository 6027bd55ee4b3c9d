// Runs the workload once for each file call that it makes, each outcome of that call, and each extent of the fault.

import assert from 'node:assert/strict'

import type { ManualBroker } from '../support/manual-broker.ts'
import {
  canHave,
  EXTENTS,
  FailingFiles,
  type Fault,
  type Outcome,
  OUTCOMES,
  type Recorded,
  topicOf,
} from './failing-files.ts'
import { checkCut, checkRemount, CUTS } from './power-cuts.ts'
import { Clients, discard, type Level, prepare, PROCESSES, startBroker } from './workload.ts'

/** Longer than any series of retries after which the broker could give up. */
const FAULT_MS = 20_000
/** Longer than any pause between retries, except compaction's. */
const REPAIR_MS = 12_000
/** The limit on file calls while the fault lasts and consumers only wait. Each of the nine topics retries once a second. */
const MAX_CALLS_PER_SECOND = 9 * 16

export interface Case extends Fault {
  readonly level: Level
  /** The call and its file, without the numbers of segments. */
  readonly site: string
}

/** Records a run without faults, and lists the faults that its calls can have. */
export async function listCases(level: Level): Promise<Case[]> {
  return casesOf(level, (await run(level, undefined)).calls)
}

export function casesOf(level: Level, calls: readonly Recorded[]): Case[] {
  return calls.flatMap((recorded, call) => {
    const site = `${recorded.name} ${recorded.file.replace(/\d{16}/, 'N')}`
    return (Object.keys(OUTCOMES) as Outcome[])
      .filter((outcome) => canHave(recorded, outcome))
      .flatMap((outcome) =>
        extentsOf(recorded, outcome).map((extent) => ({ level, site, call, outcome, extent })),
      )
  })
}

/** A volume is away as a whole. A topic's folder may have its own owner, or its own quota. */
function extentsOf(call: Recorded, outcome: Outcome): readonly Fault['extent'][] {
  if (outcome === 'ENOENT') return ['all files']
  const isOfFolder = topicOf(call) !== undefined && ['EACCES', 'ENOSPC', 'EDQUOT'].includes(outcome)
  return EXTENTS.filter((extent) => extent !== 'that folder' || isOfFolder)
}

/** @throws a list of the violations, each with the first case that has it. */
export async function runCases(
  cases: readonly Case[],
  runCase = (one: Case): Promise<unknown> => run(one.level, one),
): Promise<void> {
  const violations = new Map<string, string>()
  for (const one of cases) {
    try {
      await runCase(one)
    } catch (error) {
      const { message } = error as Error
      const { level, call, site, outcome, extent } = one
      const when = `--ack-after=${level}, ${outcome} for ${extent} from call ${call} (${site})`
      if (!violations.has(message)) violations.set(message, when)
    }
  }
  const found = [...violations].map(([message, when]) => `${when}: ${message}`)
  assert.ok(found.length === 0, found.join('\n'))
}

async function run(level: Level, fault: Fault | undefined): Promise<Pick<FailingFiles, 'calls'>> {
  const { files, ledger, wallMs: startMs } = await prepare(level)
  const failing = new FailingFiles(files, fault)
  let wallMs = startMs
  let calls = failing.calls
  for (const [i, act] of PROCESSES.entries()) {
    const broker = start(failing, level, wallMs)
    const clients = new Clients(broker, ledger)
    const failedBefore = failing.failedCount
    await act(clients)
    const isLast = i === PROCESSES.length - 1
    if (failing.failedCount > failedBefore || (isLast && failing.failedCount > 0)) {
      await outlast(failing, clients)
      if (fault?.extent === 'that folder' && !failing.isRepaired)
        await checkHealth(failing.calls[fault.call]!, clients)
      // The last process has its repair. The first one is stopped with the fault, unless that would hang.
      if (isLast || fault?.outcome === 'no answer') await repair(failing, clients)
    }
    if (isLast) {
      calls = failing.calls.slice()
      if (fault === undefined || failing.failedCount > 0) {
        const state = { level, ledger, wallMs: broker.clock.wallMs() }
        checkCut(files, CUTS['only names survive']!, state, startMs)
        if (level === 'fsync' && fault?.outcome === 'full pool') checkRemount(files, state)
        ledger.check(broker, Infinity, startMs)
      }
      discard(broker)
    } else {
      await stop(failing, broker)
    }
    wallMs = broker.clock.wallMs()
  }
  return { calls }
}

/** A start may fail with the fault's error. The operator then repairs the fault, and starts again. */
function start(failing: FailingFiles, level: Level, wallMs: number): ManualBroker {
  const failedBefore = failing.failedCount
  try {
    return startBroker(failing.files, level, wallMs)
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (failing.failedCount === failedBefore || !(code in OUTCOMES)) throw error
    failing.repair()
    return startBroker(failing.files, level, wallMs)
  }
}

/** A shutdown waits for its syncs, so a disk that hangs meanwhile answers in the end. */
async function stop(failing: FailingFiles, broker: ManualBroker): Promise<void> {
  const timer = setInterval(() => failing.unanswered.length > 0 && failing.repair(), 1)
  try {
    await broker.close()
  } finally {
    clearInterval(timer)
  }
  if (failing.unanswered.length > 0) failing.repair()
}

/** Waits while the fault lasts. The broker must do little meanwhile, and report the segments that it cannot read. */
async function outlast(failing: FailingFiles, clients: Clients): Promise<void> {
  const before = failing.calls.length
  await clients.keepReading(FAULT_MS)
  const perSecond = (failing.calls.length - before) / (FAULT_MS / 1_000)
  assert.ok(perSecond <= MAX_CALLS_PER_SECOND, 'the work during the fault is not bounded')
  const { broker } = clients
  const unreadable = broker.unreadableSegments()
  if (failing.unanswered.some(({ name }) => name === 'readLater'))
    assert.ok(broker.logContext.openFiles.stalledMs > 0, 'a hung read is not reported')
  for (const { name, file } of failing.failedSince(before + (failing.calls.length - before) / 2)) {
    const isReported = broker.failure() !== undefined || unreadable.some((one) => one.file === file)
    assert.ok(name !== 'readLater' || isReported, 'an unreadable segment is not reported')
  }
}

/** Once a topic's folder has refused a publish, the node must not pass for healthy while that lasts. */
async function checkHealth(call: Recorded, clients: Clients): Promise<void> {
  const topic = clients.broker.find(topicOf(call)!)
  if (topic === undefined || topic.name.endsWith('.dead')) return
  topic.log.seal()
  clients.publish(topic.name, 'refused')
  for (let i = 0; i < 6; i++) {
    await clients.pass(500)
    assert.notEqual(clients.broker.failure(), undefined, 'the health flaps')
  }
}

async function repair(failing: FailingFiles, clients: Clients): Promise<void> {
  failing.repair()
  await clients.pass(REPAIR_MS)
  assert.equal(clients.broker.failure(), undefined, 'the disk still counts as failed')
  assert.deepEqual(clients.broker.unreadableSegments(), [])
  assert.equal(clients.broker.logContext.openFiles.stalledMs, 0)
  checkIds(clients)
}

/** A job that has been pending since before the fault still holds its id. */
function checkIds(clients: Clients): void {
  const { own } = clients.broker.topic('jobs')
  const { endSequence } = own
  for (const name of ['straggler-0', 'straggler-4', 'straggler-8']) {
    clients.publish('jobs', name)
    assert.equal(own.intake.tracked?.result, 'duplicate', `the id of ${name} is unknown`)
  }
  assert.equal(own.endSequence, endSequence)
}
