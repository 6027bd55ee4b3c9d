import assert from 'node:assert/strict'
import path from 'node:path'
import { describe, test } from 'node:test'

import {
  ManualBroker,
  CHANNEL,
  drain,
  filesOf,
  freshFiles,
  TOPIC,
} from '../support/manual-broker.ts'
import {
  FaultyFiles,
  inputOutput,
  readOnly,
  systemError,
  tooManyOpenFiles,
} from '../support/faulty-files.ts'
import { encodeChecked } from '../../src/json/checked-json.ts'
import { FRESH_STATE } from '../../src/storage/stored-state.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'

/** Small enough for a dozen messages to fill several segments. */
const SMALL = { maxBytesPerFile: 1024 }
const COUNT = 12
/** Segments written after an unclean stop have much higher numbers. */
const OLD_SEGMENT = /^0{12}.*log$/
/** Longer than all retry delays together. */
const ALL_RETRIES_MS = 10_000

interface Backlog {
  readonly files: MemoryFiles
  readonly faulty: FaultyFiles
  readonly segments: readonly string[]
  /** One list for each segment. */
  readonly bodies: readonly (readonly string[])[]
}

/** An unread backlog in four or more segments. */
function writeBacklog(delayMs = 0): Backlog {
  const files = freshFiles()
  const broker = new ManualBroker(files, SMALL)
  broker.channel(TOPIC, CHANNEL)
  const bodies: string[][] = []
  for (let i = 0; i < COUNT; i++) {
    const body = String(i)
    broker.publish(TOPIC, body.padEnd(300), delayMs)
    broker.run()
    const segment = filesOf(files, '.log').length - 1
    bodies[segment] ??= []
    bodies[segment].push(body)
  }
  const snapshot = files.clone()
  return {
    files: snapshot,
    faulty: new FaultyFiles(snapshot),
    segments: filesOf(snapshot, '.log'),
    bodies,
  }
}

function patternOf(file: string): RegExp {
  return new RegExp(file.slice(file.lastIndexOf('/') + 1).replace('.log', '[.]log$'))
}

function read(broker: ManualBroker): Consumer {
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  return consumer
}

function namesOf(received: readonly Delivery[]): string[] {
  return received.map(({ body }) => body.trim()).toSorted()
}

/** Advances in steps, so that the work of one timer is done before the next fires. */
function advanceInSteps(broker: ManualBroker, ms: number): void {
  for (let i = 0; i < ms; i += 500) broker.advance(500)
}

describe('a segment that cannot be read', () => {
  for (const at of [0, 1, 3]) {
    test(`is waited for and reported, however long that takes (number ${at})`, () => {
      for (const error of [inputOutput, (): Error => systemError('EACCES', 'open')]) {
        const { faulty, segments, bodies } = writeBacklog()
        const broker = new ManualBroker(faulty, SMALL)
        for (const call of ['open', 'read', 'readLater'] as const) {
          faulty.fail(call, error, patternOf(segments[at]!))
        }
        const consumer = read(broker)
        advanceInSteps(broker, 120_000)
        assert.deepEqual(namesOf(consumer.deliveries), bodies.slice(0, at).flat().toSorted())
        assert.deepEqual(broker.unreadableSegments(), [
          { file: segments[at], error: error('open').message },
        ])
        assert.equal(broker.notes.filter((note) => note.includes('cannot read')).length, 1)

        faulty.heal()
        advanceInSteps(broker, ALL_RETRIES_MS)
        assert.deepEqual([...new Set(namesOf(consumer.deliveries))], bodies.flat().toSorted())
        assert.deepEqual(broker.unreadableSegments(), [])
        assert.equal(broker.logContext.metrics.lostMessages, 0)
      }
    })
  }

  test('loses nothing when it can be read again in time', () => {
    const { faulty, segments, bodies } = writeBacklog()
    const broker = new ManualBroker(faulty, SMALL)
    faulty.fail('readLater', inputOutput, patternOf(segments[1]!))
    const consumer = read(broker)
    advanceInSteps(broker, 3_000)
    faulty.heal()
    advanceInSteps(broker, ALL_RETRIES_MS)
    assert.deepEqual(namesOf(consumer.deliveries), bodies.flat().toSorted())
  })

  test('loses nothing while the whole disk is unavailable', () => {
    const { faulty, bodies } = writeBacklog()
    const broker = new ManualBroker(faulty, SMALL)
    for (const call of ['open', 'read', 'readLater'] as const) faulty.fail(call, inputOutput)
    const consumer = read(broker)
    advanceInSteps(broker, 60_000)
    assert.deepEqual(consumer.deliveries, [])
    assert.ok(broker.notes.length < 10, broker.notes.join('\n'))
    faulty.heal()
    advanceInSteps(broker, ALL_RETRIES_MS)
    assert.deepEqual(namesOf(consumer.deliveries), bodies.flat().toSorted())
  })

  test('because of a bad page is read from the copy that an operator puts in its place', () => {
    const { files, faulty, segments, bodies } = writeBacklog()
    const broker = new ManualBroker(faulty, SMALL)
    faulty.badPage = { file: segments[1]!, fromByte: 0, toByte: 100 }
    const consumer = read(broker)
    advanceInSteps(broker, ALL_RETRIES_MS)
    assert.deepEqual(namesOf(consumer.deliveries), bodies[0])

    files.put(segments[1]!, files.readWhole(segments[1]!)!.fill(0, 0, 100))
    faulty.badPage = undefined
    advanceInSteps(broker, ALL_RETRIES_MS)
    const lost = bodies.flat().filter((body) => !namesOf(consumer.deliveries).includes(body))
    assert.deepEqual(lost, bodies[1]!.slice(0, 1))
    assert.equal(broker.logContext.metrics.lostMessages, 1)
  })

  for (const repair of ['replaces', 'removes']) {
    test(`gets no more messages, which would be lost when an operator ${repair} it`, () => {
      const { files, faulty, segments } = writeBacklog()
      // With the default size, the newest segment has room. A clean stop lets it be continued.
      files.remove(`${path.dirname(path.dirname(segments[0]!))}/.running`)
      const broker = new ManualBroker(faulty)
      const file = segments.at(-1)!
      assert.equal(broker.publishAndRun(TOPIC, 'before'), 'acknowledged')
      assert.deepEqual(filesOf(files, '.log'), segments)
      faulty.badPage = { file, fromByte: 0, toByte: 100 }
      read(broker)
      advanceInSteps(broker, 500)
      assert.equal(broker.unreadableSegments()[0]?.file, file)

      const copy = Buffer.from(files.readWhole(file)!).fill(0, 0, 100)
      assert.equal(broker.publishAndRun(TOPIC, 'during'), 'acknowledged')
      if (repair === 'replaces') files.put(file, copy)
      else files.remove(file)
      faulty.badPage = undefined
      assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
      const received = namesOf(drain(new ManualBroker(files.clone()), TOPIC, CHANNEL))
      for (const body of ['during', 'after']) assert.ok(received.includes(body), body)
    })
  }

  for (const uncovered of ['nothing', 'an empty folder', 'another topic']) {
    test(`is waited for while its detached volume uncovers ${uncovered}`, () => {
      const { files, segments, bodies } = writeBacklog()
      const broker = new ManualBroker(files, SMALL)
      const folder = path.dirname(segments[0]!)
      const root = path.dirname(folder)
      files.rename(root, '/away')
      if (uncovered !== 'nothing') files.makeFolder(folder)
      if (uncovered === 'another topic') {
        const state = encodeChecked({ ...FRESH_STATE, name: TOPIC, epoch: 99 })
        files.replace(`${folder}/topic.json`, state, false)
      }
      const consumer = read(broker)
      advanceInSteps(broker, 60_000)
      assert.notDeepEqual(broker.unreadableSegments(), [])
      assert.deepEqual(broker.topic(TOPIC).log.findRemovedFiles(), [])
      files.removeFolder(root)
      files.rename('/away', root)
      advanceInSteps(broker, ALL_RETRIES_MS)
      assert.deepEqual([...new Set(namesOf(consumer.deliveries))], bodies.flat().toSorted())
    })
  }

  test('because its volume is detached is not followed by one beneath the mount point', () => {
    const { files, segments } = writeBacklog()
    const broker = new ManualBroker(files, SMALL)
    const root = path.dirname(path.dirname(segments[0]!))
    files.rename(root, '/away')
    assert.throws(() => broker.topic('new'), /volume may be detached/)
    assert.match(broker.publishAndRun(TOPIC, 'hidden'), /ENOENT/)
    assert.deepEqual(files.list(root), [])
  })

  test('shares one wait with the other missing files, of which one may return', () => {
    const { files, segments, bodies } = writeBacklog()
    const broker = new ManualBroker(files, SMALL)
    for (const file of segments.slice(0, 3)) files.rename(file, `${file}.1`)
    assert.deepEqual(broker.topic(TOPIC).log.findRemovedFiles(), segments.slice(0, 3))
    const consumer = read(broker)
    advanceInSteps(broker, 3_000)
    files.rename(`${segments[1]}.1`, segments[1]!)
    advanceInSteps(broker, ALL_RETRIES_MS - 3_000)
    const rest = [bodies[1]!, ...bodies.slice(3)].flat()
    assert.deepEqual(namesOf(consumer.deliveries), rest.toSorted())
    assert.equal(broker.logContext.metrics.lostMessages, COUNT - rest.length)
  })

  test('because its file is missing is skipped', () => {
    const { files, faulty, segments, bodies } = writeBacklog()
    const broker = new ManualBroker(faulty, SMALL)
    files.remove(segments[2]!)
    const consumer = read(broker)
    advanceInSteps(broker, ALL_RETRIES_MS)
    const rest = bodies.filter((_, i) => i !== 2).flat()
    assert.deepEqual(namesOf(consumer.deliveries), rest.toSorted())
  })
})

test('a data path that has moved refuses publishes although open files work, until it is back', () => {
  const faulty = new FaultyFiles(freshFiles())
  const broker = new ManualBroker(faulty)
  assert.equal(broker.publishAndRun(TOPIC, 'before'), 'acknowledged')
  const moved = systemError('ESTALE', 'open')
  faulty.fail('open', () => moved)
  for (let i = 0; i < 2; i++) {
    assert.equal(broker.logContext.disk.markUnusable(moved), i === 0, 'it is logged once')
    assert.throws(() => broker.publish(TOPIC, 'hidden'), /ESTALE/)
    advanceInSteps(broker, 2_000)
    assert.equal(broker.failure(), moved)
  }
  faulty.heal()
  advanceInSteps(broker, 2_000)
  assert.equal(broker.failure(), undefined)
  assert.equal(broker.publishAndRun(TOPIC, 'after'), 'acknowledged')
})

describe('without a descriptor left', () => {
  test('deliveries resume as soon as there is one, however long that takes', () => {
    const { faulty, bodies } = writeBacklog()
    const broker = new ManualBroker(faulty, SMALL)
    faulty.fail('open', tooManyOpenFiles)
    const consumer = read(broker)
    advanceInSteps(broker, 60_000)
    assert.deepEqual(consumer.deliveries, [])
    faulty.heal()
    advanceInSteps(broker, 2_000)
    assert.deepEqual(namesOf(consumer.deliveries), bodies.flat().toSorted())
  })

  test('a new channel gets the deferred messages of the topic once they can be read', () => {
    const files = freshFiles()
    const before = new ManualBroker(files, SMALL)
    for (let i = 0; i < COUNT; i++) {
      before.publish(TOPIC, String(i).padEnd(300), 5_000)
      before.run()
    }
    const faulty = new FaultyFiles(files.clone())
    const broker = new ManualBroker(faulty, SMALL)
    faulty.fail('open', tooManyOpenFiles, OLD_SEGMENT)
    const consumer = read(broker)
    broker.publish(TOPIC, 'published meanwhile', 5_000)
    broker.publish(TOPIC, 'at once')
    advanceInSteps(broker, 60_000)
    assert.deepEqual(consumer.deliveries, [])
    faulty.heal()
    advanceInSteps(broker, 10_000)
    const expected = Array.from({ length: COUNT }, (_, i) => String(i))
    expected.push('published meanwhile', 'at once')
    assert.deepEqual(namesOf(consumer.deliveries), expected.toSorted())
  })

  test('a channel that skips a lost segment still finds the deferred messages after it', () => {
    const { files, segments, bodies } = writeBacklog()
    const before = new ManualBroker(files, SMALL)
    before.publish(TOPIC, 'deferred', 20_000)
    before.run()
    const copy = files.clone()
    const faulty = new FaultyFiles(copy)
    const broker = new ManualBroker(faulty, SMALL)
    copy.remove(segments[1]!)
    const consumer = read(broker)
    faulty.fail('open', tooManyOpenFiles, /^0{9}[1-9].*log$/)
    advanceInSteps(broker, ALL_RETRIES_MS)
    faulty.heal()
    advanceInSteps(broker, 20_000)
    const rest = bodies.filter((_, i) => i !== 1).flat()
    assert.deepEqual(namesOf(consumer.deliveries), [...rest, 'deferred'].toSorted())
    assert.equal(broker.channel(TOPIC, CHANNEL).stats().depth, 0)
  })
})

describe('a start', () => {
  const FAULTS = [
    ['read', /[.]log$/],
    ['open', /[.]log$/],
    ['readWhole', /channel$/],
    ['readWhole', /topic[.]json$/],
    ['readWhole', /settings[.]json$/],
    ['readWhole', /[.]epoch$/],
  ] as const
  for (const [call, file] of FAULTS) {
    test(`fails with the error of ${call} on ${file.source}, and the next one loses nothing`, () => {
      const { faulty, bodies } = writeBacklog()
      faulty.fail(call, inputOutput, file)
      assert.throws(() => new ManualBroker(faulty, SMALL), { code: 'EIO' })
      faulty.heal()
      const received = drain(new ManualBroker(faulty, SMALL), TOPIC, CHANNEL)
      assert.deepEqual(namesOf(received), bodies.flat().toSorted())
    })
  }

  test('that has lost topic.json fails if it cannot read the id prefixes of a segment', () => {
    const { files, faulty, segments } = writeBacklog()
    files.remove(`${path.dirname(segments[0]!)}/topic.json`)
    faulty.fail('read', inputOutput, patternOf(segments[0]!))
    assert.throws(() => new ManualBroker(faulty, SMALL), { code: 'EIO', file: segments[0] })
  })

  test('does without an index that cannot be read', () => {
    const { faulty, bodies } = writeBacklog()
    faulty.fail('readWhole', inputOutput, /index$/)
    const received = drain(new ManualBroker(faulty, SMALL), TOPIC, CHANNEL)
    assert.deepEqual(namesOf(received), bodies.flat().toSorted())
  })

  test('on a read-only disk delivers the last segment too', () => {
    const { faulty, bodies } = writeBacklog()
    faulty.makeReadOnly()
    const broker = new ManualBroker(faulty, SMALL)
    assert.equal(broker.failure()?.message, readOnly().message)
    assert.deepEqual(namesOf(drain(broker, TOPIC, CHANNEL)), bodies.flat().toSorted())
  })
})
