// Follows the advice that concerns disks, on a simulated file system.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type AdviceId, testAdvice } from '@tsq/admin/testing'
import { type BrokerOptions, MemoryFiles } from '@tsq/broker'
import {
  FaultyFiles,
  inputOutput,
  ManualBroker,
  ManualClock,
  MemoryBroker,
  noSpace,
} from '@tsq/broker/testing'
import { named } from '@tsq/protocol/system-errors'
import { nodeError } from '@tsq/testing'

import { FlowMonitor } from '../../src/flow/monitor.ts'
import { findingsOf } from '../support/status.ts'

const MIB = 1024 ** 2
const BODY = 'x'.repeat(32 * 1024)

/** A volume that nsqd shares with other files, some of which may be in the blocks of root. */
class Volume extends FaultyFiles {
  sizeBytes = 8 * MIB
  otherBytes = 0
  readonly #files: MemoryFiles

  constructor(files = new MemoryFiles(new ManualClock())) {
    super(files)
    this.#files = files
  }

  get freeBytes(): number {
    const files = this.#files
    const used = files.allFiles().reduce((sum, file) => sum + files.readWhole(file)!.length, 0)
    return Math.max(this.sizeBytes - this.otherBytes - used, 0)
  }

  space(): { freeBytes: number; totalBytes: number } {
    return { freeBytes: this.freeBytes, totalBytes: this.sizeBytes }
  }

  /** Makes room as an operator would, who watches `df`. */
  removeUntil(room: string): void {
    while (this.freeBytes < Number.parseInt(room, 10) * MIB) {
      assert.ok(this.otherBytes > 0, 'no other files are left')
      this.otherBytes -= MIB / 8
    }
  }
}

function nodeWith(settings: object = {}, options: Partial<BrokerOptions> = {}) {
  const volume = new Volume()
  const topics = [{ match: 't', ...settings }]
  const broker = new ManualBroker(volume, { maxBytesPerFile: MIB / 4, topics, ...options })
  const node = { name: 'a', broker, flow: new FlowMonitor(broker) }
  const readings: { freeInodes?: number; fullInMs?: number; nsqBytes?: number } = {}
  /** Resolves to whether it was acknowledged. */
  const publish = (body = BODY): boolean => {
    try {
      return broker.publishAndRun('t', body) === 'acknowledged'
    } catch {
      return false
    }
  }
  const look = () =>
    findingsOf([
      { ...node, volume: { free: volume.freeBytes, size: volume.sizeBytes, ...readings } },
    ])
  /** Publishes until less than this is free. */
  const fill = (freeBytes: number, each?: () => void): void => {
    while (volume.freeBytes >= freeBytes && publish()) {
      each?.()
      broker.pass(200)
    }
  }
  const consume = (seconds: number): void => {
    const consumer = broker.subscribe('t', 'c')
    for (let i = 0; i < seconds; i++) {
      broker.pass(1_000)
      consumer.finishAll()
    }
  }
  const recover = (): void => {
    broker.pass(30_000)
    assert.ok(publish('m'), 'it takes publishes again')
  }
  broker.channel('t', 'c')
  broker.pass(5_000)
  return { broker, volume, readings, publish, look, fill, consume, recover }
}

// ---- Space ----

testAdvice('DISK_FAILING.backlog', async (follow) => {
  const { look, fill, consume, recover } = nodeWith()
  fill(0)
  await follow(look, ({ facts }) => {
    assert.deepEqual(
      [facts['topic'], facts['where']],
      ['t', 'channel c, which has no consumer there'],
    )
    consume(10)
    recover()
  })
})

testAdvice('DISK_FAILING.room', async (follow) => {
  const { broker, volume, publish, look, recover } = nodeWith()
  // The first megabytes that are removed make no room.
  volume.otherBytes = volume.sizeBytes + 2 * MIB
  for (let i = 0; i < 100 && publish(); i++) broker.pass(1_000)
  await follow(look, ({ facts }) => {
    volume.removeUntil(facts['room']!)
    recover()
  })
})

testAdvice('DISK_FAILING.nsq_files', async (follow) => {
  const { volume, readings, look, fill, recover } = nodeWith()
  volume.otherBytes = 6 * MIB
  readings.nsqBytes = volume.otherBytes
  fill(0)
  await follow(look, ({ commands }) => {
    assert.deepEqual(commands, ['import --remove-old-files <data-path>'])
    volume.otherBytes = 0
    readings.nsqBytes = 0
    recover()
  })
})

testAdvice('DISK_ALMOST_FULL.kept', async (follow) => {
  const { broker, look, fill } = nodeWith({ retain_for: '7d' })
  const consumer = broker.subscribe('t', 'c')
  fill(0.7 * MIB, () => consumer.finishAll())
  await follow(look, ({ facts }) => {
    broker.topic(facts['topic']!).changeSettings({ [facts['setting']!]: '1s' })
    broker.pass(30_000)
  })
})

testAdvice('DISK_FAILING.records', async (follow) => {
  const { broker, look, fill, recover } = nodeWith({ keep_results: true })
  const consumer = broker.subscribe('t', 'c')
  fill(0, () => consumer.finishAll())
  await follow(look, () => {
    broker.topic('t').changeSettings({ keep_finished: '10s' })
    recover()
  })
})

testAdvice('DISK_FILLING.dead_letters', async (follow) => {
  const { broker, readings, look, fill } = nodeWith({ max_attempts: 1 })
  const failing = broker.subscribe('t', 'c')
  fill(3 * MIB, () => failing.take().forEach((one) => failing.requeue(one, 0)))
  broker.pass(10_000)
  readings.fullInMs = 60_000
  await follow(look, ({ facts }) => {
    // tsq dead return consumes them in the same way.
    const returning = broker.subscribe(facts['topic']!, 'kept')
    for (let i = 0; i < 10; i++) {
      broker.pass(1_000)
      returning.finishAll()
    }
  })
})

for (const [id, settings] of [
  ['DELETED_EARLY.history', { retain_for: '1h' }],
  ['DELETED_EARLY.ids', { dedupe_by: 'json:/id', dedupe_for: '1h' }],
] as const) {
  testAdvice(id, async (follow) => {
    const { broker, volume, publish, look } = nodeWith(settings)
    const consumer = broker.subscribe('t', 'c')
    const traffic = (count: number, gapMs: number) => {
      for (let i = 0; i < count; i++) {
        publish()
        consumer.finishAll()
        broker.pass(gapMs)
      }
    }
    volume.sizeBytes = 2 * MIB
    traffic(80, 1_000)
    await follow(look, () => {
      volume.sizeBytes *= 4
      traffic(80, 46_000)
    })
  })
}

for (const id of ['DELIVERY_STALLED.full_disk', 'NO_CONSUMER.full_disk'] as const) {
  testAdvice(id, async (follow) => {
    const { broker, volume, publish, look } = nodeWith({ max_attempts: 1 })
    for (let i = 0; i < 2; i++) publish()
    const consumer = broker.subscribe('t', 'c')
    broker.pass(1_000)
    const [first, second] = consumer.take()
    consumer.requeue(first!, 0)
    broker.pass(5_000)
    volume.otherBytes = volume.sizeBytes
    volume.roomBytes = 0
    consumer.requeue(second!, 0)
    if (id.startsWith('NO_CONSUMER')) consumer.leave()
    broker.pass(30_000)
    await follow(look, () => {
      volume.sizeBytes *= 2
      volume.heal()
      broker.pass(60_000)
    })
  })
}

test('a full disk is not blamed for a backlog of messages that have not failed', () => {
  const { broker, look, fill } = nodeWith({ max_attempts: 1 })
  const consumer = broker.subscribe('t', 'c')
  broker.publishAndRun('t', 'm')
  broker.pass(1_000)
  consumer.requeue(consumer.take()[0]!, 0)
  consumer.leave()
  fill(0)
  broker.pass(30_000)
  const found = look()
  assert.ok(found.some(({ code }) => code === 'DISK_FAILING'))
  assert.match(found.find(({ code }) => code === 'NO_CONSUMER')!.next, /^Start a consumer/)
})

// ---- Errors ----

const errorOf = (code: string) => (syscall: string) => named(nodeError(code, syscall))

const ERRORS: [AdviceId, code: string][] = [
  ['DISK_FAILING.owner', 'EACCES'],
  ['DISK_FAILING.policy', 'EPERM'],
  ['DISK_FAILING.descriptors', 'EMFILE'],
  ['DISK_FAILING.system_descriptors', 'ENFILE'],
  ['DISK_FAILING.quota', 'EDQUOT'],
  ['DISK_FAILING.missing', 'ENOENT'],
  ['DISK_FAILING.device', 'EIO'],
  ['DISK_FAILING.moved', 'ESTALE'],
  ['DISK_FAILING.read_only', 'EROFS'],
  ['DISK_FAILING.thin_pool', 'ENOSPC'],
  ['DISK_FAILING.inodes', 'ENOSPC'],
]

for (const [id, code] of ERRORS) {
  testAdvice(id, async (follow) => {
    const { volume, readings, publish, look, recover } = nodeWith()
    if (id.endsWith('inodes')) readings.freeInodes = 0
    for (const call of ['append', 'writev'] as const)
      volume.fail(call, code === 'ENOSPC' ? noSpace : errorOf(code))
    assert.equal(publish(), false)
    await follow(look, () => {
      volume.heal()
      delete readings.freeInodes
      recover()
    })
  })
}

testAdvice('STATE_UNSAVED.owner', async (follow) => {
  const { broker, volume, publish, look, consume } = nodeWith()
  for (const call of ['replace', 'append'] as const)
    volume.fail(call, errorOf('EACCES'), /^(?!.*\.log$)/)
  publish()
  consume(10)
  await follow(look, () => {
    volume.heal()
    broker.pass(60_000)
  })
})

testAdvice('DELIVERY_STALLED.unwritable', async (follow) => {
  const { broker, volume, publish, look } = nodeWith({ order_by: 'json:/k', max_attempts: 1 })
  const consumer = broker.subscribe('t', 'c')
  for (let i = 0; i < 2; i++) publish('{"k":1}')
  for (const call of ['replace', 'append', 'makeFolder'] as const)
    volume.fail(call, errorOf('EACCES'))
  consumer.requeue(consumer.take()[0]!, 0)
  broker.pass(30_000)
  await follow(look, () => {
    volume.heal()
    broker.pass(50_000)
    assert.equal(consumer.finishAll().length, 1)
  })
})

/** The files of a broker that was stopped with a backlog of several segments. */
async function stoppedWithBacklog(): Promise<MemoryFiles> {
  const broker = new MemoryBroker({ maxBytesPerFile: 4_096 })
  broker.channel('t', 'c')
  while (broker.segments().length < 3) broker.pub('x'.repeat(500))
  await broker.close()
  return broker.files
}

function consuming(files: FaultyFiles) {
  const broker = new ManualBroker(files)
  const node = {
    name: 'a',
    broker,
    flow: new FlowMonitor(broker),
    volume: { free: 1e12, size: 1e12 },
  }
  const consumer = broker.subscribe('t', 'c')
  const work = () => {
    for (let i = 0; i < 30; i++) {
      broker.pass(1_000)
      consumer.finishAll()
    }
  }
  return { node, work }
}

testAdvice('SEGMENT_UNREADABLE.repair', async (follow) => {
  const files = new FaultyFiles(await stoppedWithBacklog())
  const { node, work } = consuming(files)
  for (const call of ['read', 'readLater'] as const) files.fail(call, inputOutput, /\.log$/)
  work()
  await follow(
    () => findingsOf([node]),
    () => {
      files.heal()
      work()
      assert.equal(node.broker.channel('t', 'c').own.pendingCount, 0)
    },
  )
})

testAdvice('MESSAGES_LOST.disk', async (follow) => {
  const files = await stoppedWithBacklog()
  const file = files.allFiles().find((one) => one.endsWith('.log'))!
  const bytes = Buffer.from(files.readWhole(file)!)
  bytes[300]! ^= 1
  files.put(file, bytes)
  let running = consuming(new FaultyFiles(files))
  running.work()
  await follow(
    () => findingsOf([running.node]),
    async () => {
      running.node.flow.close()
      await running.node.broker.close()
      running = consuming(new FaultyFiles(files))
      running.work()
    },
  )
})

testAdvice('DISK_STALLED.volume', async (follow, t) => {
  const { volume, broker, publish, look } = nodeWith()
  const held: Parameters<Volume['syncLater']>[] = []
  t.mock.method(
    volume,
    'syncLater',
    (...call: Parameters<Volume['syncLater']>) => void held.push(call),
  )
  publish()
  broker.pass(40_000)
  await follow(look, () => {
    t.mock.restoreAll()
    for (const call of held) volume.syncLater(...call)
    broker.pass(5_000)
    assert.ok(publish())
  })
})
