import assert from 'node:assert/strict'
import { chmodSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { suite, test, type TestContext } from 'node:test'
import { gunzipSync } from 'node:zlib'

import { type Logger, silentLogger, withDefaults } from '@tsq/daemon'
import { TempFolder, until } from '@tsq/testing'

import { ArchiveFolder } from '../../src/nsq-to-file/archive-folder.ts'
import { FileNames } from '../../src/nsq-to-file/file-name.ts'
import { nsqToFileOptions } from '../../src/nsq-to-file/options.ts'
import { TopicArchiver } from '../../src/nsq-to-file/topic-archiver.ts'
import { FakeSource } from './fake-source.ts'

/** Replaces every datasync by a function of the test. */
async function interceptSync(t: TestContext, sync: () => Promise<void>): Promise<void> {
  const probe = await open(import.meta.filename)
  const prototype = Object.getPrototypeOf(probe) as FileHandle
  await probe.close()
  t.mock.method(prototype, 'datasync', sync)
}

interface Bench extends Disposable {
  readonly source: FakeSource
  readonly archiver: TopicArchiver
  readonly failures: unknown[]
  readonly output: TempFolder
  readonly logger: Logger
}

function start(options: { gzip?: boolean; maxInFlight?: number; work?: string } = {}): Bench {
  const output = new TempFolder('archiver')
  const { gzip = false, maxInFlight = 100 } = options
  const settings = withDefaults(nsqToFileOptions, {
    gzip,
    maxInFlight,
    outputDir: output.path,
    filenameFormat: gzip ? 'out<REV>' : 'out',
    syncIntervalMs: 3_600_000,
  })
  const shared = { logger: silentLogger(), subject: '' }
  const folder = new ArchiveFolder({
    ...shared,
    workDir: output.at(options.work ?? '.'),
    outputDir: output.path,
    isExclusive: gzip,
    rotateSize: 0,
    compression: gzip ? 'gzip' : 'none',
    gzipLevel: 6,
  })
  const source = new FakeSource()
  const failures: unknown[] = []
  const archiver = new TopicArchiver(source, new FileNames('t', settings), folder, {
    ...shared,
    ...settings,
    onFatal: (error) => failures.push(error),
  })
  archiver.start()
  return {
    source,
    archiver,
    failures,
    output,
    logger: shared.logger,
    [Symbol.dispose]: () => output[Symbol.dispose](),
  }
}

void suite('TopicArchiver', () => {
  void test('nothing is finished before it is synced', async (t) => {
    let release: (() => void) | undefined
    let syncs = 0
    await interceptSync(t, () => {
      syncs += 1
      return new Promise((resolve) => {
        release = resolve
      })
    })
    using bench = start()
    const { source, output } = bench
    // The first message opens a file, which triggers a sync.
    source.send('one')
    await until('the first sync begins', () => syncs === 1)
    assert.equal(readFileSync(output.at('out'), 'utf8'), 'one\n')
    assert.deepEqual(source.finished, [])
    source.send('two', 'three')
    release?.()
    await until('the first is finished', () => source.finished.length > 0)
    assert.deepEqual(source.finished, ['one'])
    source.isStarved = true
    source.send('four')
    await until('a starved consumer makes it sync', () => syncs === 2)
    assert.deepEqual(source.finished, ['one'])
    release?.()
    await until('all are finished', () => source.finished.length === 4)
    t.mock.restoreAll()
    await bench.archiver.close()
  })

  void test('after a failed sync nothing is finished, and no attempt is counted', async (t) => {
    await interceptSync(t, () => Promise.reject(new Error('EIO: the disk is gone')))
    using bench = start()
    bench.source.send('one', 'two')
    await until('the failure is reported', () => bench.failures.length > 0)
    bench.source.send('three')
    await bench.archiver.close()
    assert.deepEqual(bench.source.finished, [])
    assert.deepEqual([...bench.source.returned], ['one', 'two'])
    assert.match(String(bench.failures[0]), /the disk is gone/)
  })

  void test('after a failure the finished messages still reach the output directory', async (t) => {
    for (const gzip of [false, true]) {
      let syncs = 0
      await interceptSync(t, async () => {
        if (++syncs > 1) throw new Error('ENOSPC: the disk is full')
      })
      using bench = start({ gzip, work: 'work' })
      bench.source.send('one', 'two')
      await bench.archiver.close()
      t.mock.restoreAll()
      assert.deepEqual([bench.source.finished, bench.failures.length], [['one'], 1])
      assert.deepEqual(readdirSync(bench.output.at('work')), [])
      const bytes = readFileSync(bench.output.at(readdirSync(bench.output.path).toSorted()[0]!))
      assert.equal((gzip ? gunzipSync(bytes) : bytes).toString(), 'one\n')
    }
  })

  void test('a backlog that nsqd sends a few messages at a time is synced batch by batch', async (t) => {
    let syncs = 0
    await interceptSync(t, async () => void syncs++)
    using bench = start()
    const { source } = bench
    source.ageMs = 60_000
    for (let round = 1; round <= 5; round++) {
      source.send('a', 'b', 'c')
      await until('the batch is finished', () => source.finished.length === 3 * round)
    }
    // Opening the file adds one.
    assert.equal(syncs, 6)
    await bench.archiver.close()
  })

  void test('reaching max-in-flight triggers a sync', async () => {
    using bench = start({ maxInFlight: 3 })
    const { source, archiver } = bench
    source.send('1', '2', '3', '4', '5', '6')
    await until('four are finished', () => source.finished.length === 4)
    await archiver.close()
    assert.equal(source.finished.length, 6)
  })

  void test('bodies larger than a block are written intact, compressed or not', async () => {
    const bodies = ['small', 'x'.repeat(3_000_000), 'y'.repeat(70_000), 'end']
    for (const gzip of [false, true]) {
      using bench = start({ gzip })
      bench.source.send(...bodies)
      await bench.archiver.close()
      const [name = ''] = readdirSync(bench.output.path)
      const bytes = readFileSync(bench.output.at(name))
      const text = (gzip ? gunzipSync(bytes) : bytes).toString()
      assert.ok(text === `${bodies.join('\n')}\n`)
      assert.equal(bench.source.finished.length, bodies.length)
    }
  })

  void test('JSON on several lines becomes one line, and any other body keeps its bytes', async (t) => {
    using bench = start()
    const warn = t.mock.method(bench.logger, 'warn')
    bench.source.send('{\r\n "n": 9007199254740993,\n "s": "a\\nü"\n}\n', '\n[1,\n2]', '{}\n')
    await until('the first is finished', () => bench.source.finished.length > 0)
    assert.equal(warn.mock.callCount(), 0)
    const others = ['[INFO] a\n[INFO] b', '{}\n{}', '{"s":"a\nb"}', 'a\nb']
    bench.source.send(...others)
    await bench.archiver.close()
    const json = ['{   "n": 9007199254740993,  "s": "a\\nü" } ', ' [1, 2]', '{}\n']
    assert.equal(
      readFileSync(bench.output.at('out'), 'utf8'),
      `${[...json, ...others].join('\n')}\n`,
    )
    assert.equal(warn.mock.callCount(), 1)
  })

  void test('a file is private in a folder like /tmp, and follows the umask elsewhere', async (t) => {
    const umask = process.umask(0o022)
    t.after(() => process.umask(umask))
    for (const [folderMode, work, expected] of [
      [0o1777, '.', 0o600],
      [0o1777, 'work', 0o600],
      [0o777, '.', 0o644],
      [0o755, 'work', 0o644],
    ] as const) {
      using bench = start({ work })
      chmodSync(bench.output.path, folderMode)
      bench.source.send('one')
      await bench.archiver.close()
      assert.equal(statSync(bench.output.at('out')).mode & 0o777, expected)
    }
  })

  void test('SIGHUP without an open file does nothing', async () => {
    using bench = start()
    bench.archiver.hangUp()
    await bench.archiver.close()
    assert.deepEqual(readdirSync(bench.output.path), [])
    assert.deepEqual(bench.failures, [])
  })
})
