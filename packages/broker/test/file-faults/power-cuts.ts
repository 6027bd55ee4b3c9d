// Cuts the power after every change that the workload makes to a file, in each way that the weakest file system allows.

import assert from 'node:assert/strict'

import type { ManualBroker } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import type { Fate } from '../support/stored-nodes.ts'
import { type Ledger, SYNCED_MS } from './ledger.ts'
import { Clients, discard, type Level, prepare, PROCESSES, startBroker } from './workload.ts'

interface Cut {
  /** What becomes of a file's unsynced content. */
  fateOf(file: string): Fate
  /** Whether a folder keeps the changes of names since its last sync. */
  keepsNames(folder: string): boolean
}

const isSegment = (file: string): boolean => file.endsWith('.log')
const isDead = (at: string): boolean => at.includes('.dead')
/** The dead-letter topic of `failing` is new, so its files may never have been synced. */
const isNew = (note: string): boolean => note.includes('failing.c.dead')
const all = (): boolean => true

/** Each is tried after every change. */
export const CUTS: Readonly<Record<string, Cut>> = {
  'nothing unsynced survives': { fateOf: () => 'lost', keepsNames: () => false },
  'only names survive': { fateOf: () => 'lost', keepsNames: all },
  'names and lengths survive': { fateOf: () => 'zero-filled', keepsNames: all },
  'all but segments survive': {
    fateOf: (file) => (isSegment(file) ? 'lost' : 'written'),
    keepsNames: all,
  },
  'only segments survive': {
    fateOf: (file) => (isSegment(file) ? 'written' : 'zero-filled'),
    keepsNames: all,
  },
  'only dead-letter topics survive': {
    fateOf: (file) => (isDead(file) ? 'written' : 'lost'),
    keepsNames: isDead,
  },
  'all but dead-letter topics survive': {
    fateOf: (file) => (isDead(file) ? 'lost' : 'written'),
    keepsNames: (folder) => !isDead(folder) && !folder.endsWith('/topics'),
  },
}

/**
 * Checks what the next process finds after a cut.
 *
 * @param syncedBeforeMs what happened before is on the device.
 */
export function checkCut(
  files: RecordingFiles,
  cut: Cut,
  { level, ledger, wallMs }: { level: Level; ledger: Ledger; wallMs: number },
  syncedBeforeMs: number,
): void {
  const left = files.afterChosenCut(
    (file) => cut.fateOf(file),
    (folder) => cut.keepsNames(folder),
  )
  const broker = startBroker(left, level, wallMs)
  try {
    const lost = broker.notes.find((note) => / is (damaged|missing)/.test(note) && !isNew(note))
    if (lost !== undefined) throw new Error(lost)
    assert.ok(broker.topic('paused').isPaused, 'a topic is no longer paused')
    ledger.check(broker, level === 'fsync' ? Infinity : syncedBeforeMs, syncedBeforeMs)
  } finally {
    discard(broker)
  }
}

/** Everything that was acknowledged or confirmed survives the end of the process. */
function checkKill(
  files: RecordingFiles,
  { level, ledger, wallMs }: { level: Level; ledger: Ledger; wallMs: number },
): void {
  const broker = startBroker(files.afterKill(), level, wallMs)
  try {
    ledger.check(broker, Infinity, 0)
  } finally {
    discard(broker)
  }
}

/** A full pool keeps names and lengths, but no unsynced content. With `fsync`, none of that was acknowledged. */
export function checkRemount(
  files: RecordingFiles,
  { level, ledger, wallMs }: { level: Level; ledger: Ledger; wallMs: number },
): void {
  const broker = startBroker(
    files.afterChosenCut(() => 'zero-filled', all),
    level,
    wallMs,
  )
  try {
    ledger.check(broker, Infinity, 0)
    assert.equal(broker.logContext.metrics.lostMessages, 0, 'refused publishes count as lost')
  } finally {
    discard(broker)
  }
}

/**
 * Runs the workload once, and returns how many crash states were checked.
 *
 * @param isChosen whether to check the state with this number.
 * @param latencyMs how long each sync in the background takes.
 * @throws a list of the violations.
 */
export async function enumeratePowerCuts(
  level: Level,
  latencyMs: number,
  isChosen: (state: number) => boolean = all,
): Promise<number> {
  const { files, ledger, wallMs: startMs } = await prepare(level)
  const violations = new Map<string, string>()
  let broker: ManualBroker | undefined
  let states = 0
  let checked = 0
  files.onChange = ({ kind, file }) => {
    const wallMs = broker?.clock.wallMs() ?? startMs
    for (const [name, cut] of Object.entries(CUTS)) {
      if (!isChosen(states++)) continue
      checked += 1
      // Only `fsync` syncs the names of all new segments. The other levels leave that to the file system's journal.
      const isJournalled = cut.keepsNames === all
      const syncedMs = isJournalled ? wallMs - SYNCED_MS - 20 * latencyMs : 0
      try {
        checkCut(files, cut, { level, ledger, wallMs }, Math.max(syncedMs, startMs))
      } catch (error) {
        // The broker would take an exception for a disk error.
        const { message } = error as Error
        if (!violations.has(message)) violations.set(message, `after ${kind} ${file}, if ${name}`)
      }
    }
  }
  const attempt = (when: string, check: () => void): void => {
    try {
      check()
    } catch (error) {
      violations.set((error as Error).message, `after a confirmation, if ${when}`)
    }
  }
  // A confirmation changes no file, but the first instant after it is the most dangerous one.
  const onConfirmed = (): void => {
    const state = { level, ledger, wallMs: broker!.clock.wallMs() }
    attempt('nsqd is killed', () => checkKill(files, state))
    for (const [name, cut] of level === 'fsync' ? Object.entries(CUTS) : [])
      attempt(name, () => checkCut(files, cut, state, startMs))
  }
  for (const run of PROCESSES) {
    // The syncs of a start must wait for the new broker's clock, since the last one's has stopped.
    const started: (() => void)[] = []
    if (latencyMs > 0) files.delay = (finish) => void started.push(finish)
    broker = startBroker(files, level, broker?.clock.wallMs() ?? startMs)
    const { clock } = broker
    if (latencyMs > 0) files.delay = (finish) => void clock.after(latencyMs, finish)
    for (const finish of started) clock.after(latencyMs, finish)
    await run(Object.assign(new Clients(broker, ledger), { onConfirmed }))
    await broker.close(latencyMs)
  }
  assert.equal(ledger.confirmedCount, 7, "the worker's responses are confirmed")
  const found = [...violations].map(([message, when]) => `${when}: ${message}`)
  assert.ok(found.length === 0, `--ack-after=${level}, ${latencyMs} ms:\n${found.join('\n')}`)
  return checked
}
