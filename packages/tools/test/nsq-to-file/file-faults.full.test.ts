import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'

import { silentLogger, withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles, NO_ANSWER, OUTCOMES } from '@tsq/testing/file-faults'

import { ArchiveFolder } from '../../src/nsq-to-file/archive-folder.ts'
import { FileNames } from '../../src/nsq-to-file/file-name.ts'
import { nsqToFileOptions } from '../../src/nsq-to-file/options.ts'
import { TopicArchiver } from '../../src/nsq-to-file/topic-archiver.ts'
import { FakeSource } from './fake-source.ts'

/** The third is written asynchronously, and makes a file with a size limit rotate. */
const BODIES = ['first', 'second', 'third'.repeat(20_000), 'fourth', 'fifth']

const SETUPS = {
  'one plain file': { gzip: false, rotateSize: 0, work: 'out' },
  'rotated plain files': { gzip: false, rotateSize: 1_000, work: 'out' },
  'gzip files in a work directory': { gzip: true, rotateSize: 1_000, work: 'work' },
} as const
type Setup = (typeof SETUPS)[keyof typeof SETUPS]

/** Runs an archiver until it has finished the messages or has failed. */
async function archive(
  folder: TempFolder,
  { gzip, rotateSize, work }: Setup,
  source: FakeSource,
  bodies: readonly string[],
  errors: string[] = [],
): Promise<unknown[]> {
  const failures: unknown[] = []
  const logger = silentLogger()
  logger.error = (line: string): void => void errors.push(line)
  const settings = {
    ...withDefaults(nsqToFileOptions, { gzip, rotateSize, filenameFormat: 'a<REV>' }),
    workDir: folder.at(work),
    outputDir: folder.at('out'),
    maxInFlight: 2,
    isExclusive: gzip,
    compression: gzip ? ('gzip' as const) : ('none' as const),
    logger,
    subject: '',
    onFatal: (error: unknown) => void failures.push(error),
  }
  const names = new FileNames('t', settings)
  const archiver = new TopicArchiver(source, names, new ArchiveFolder(settings), settings)
  source.isStarved = true
  archiver.start()
  source.send(...bodies)
  await turn()
  await archiver.close()
  return failures
}

/** @throws for a torn line or gzip member. */
function linesIn(folder: TempFolder, read: (file: string) => Buffer): string[] {
  const files = readdirSync(folder.path, { recursive: true, encoding: 'utf8' })
  return files
    .filter((name) => path.basename(name).startsWith('a'))
    .flatMap((name) => {
      const bytes = read(folder.at(name))
      const text = (name.endsWith('.gz') && bytes.length > 0 ? gunzipSync(bytes) : bytes).toString()
      const lines = text.split('\n')
      assert.ok(lines.pop() === '' && lines.every((line) => BODIES.includes(line)), 'a torn line')
      return lines
    })
}

for (const [name, setup] of Object.entries(SETUPS)) {
  test(`whichever call fails, ${name} keep what is finished, in whole lines`, async () => {
    await enumerate(
      async (injector) => {
        using folder = new TempFolder('archive-faults')
        const source = new FakeSource()
        const early: string[] = []
        const errors: string[] = []
        let failures: unknown[]
        {
          using files = new FaultyFiles(folder.path, injector)
          source.onFinish = (body) => {
            const synced = files.unaffected(() =>
              linesIn(folder, (one) => files.syncedContent(one)),
            )
            if (!synced.includes(body)) early.push(body.slice(0, 6))
          }
          failures = await archive(folder, setup, source, BODIES, errors)
          assert.deepEqual(files.placedUnsynced, [])
          const isKnownToFail = injector.hasStruck && !injector.isHarmless
          assert.equal(failures.length > 0, isKnownToFail, `reported: ${failures.join()}`)
          const unsynced = files.unaffected(() =>
            linesIn(folder, (one) => readFileSync(one).subarray(files.syncedContent(one).length)),
          )
          // Later lines would follow pages that the disk may not have.
          if (!injector.refuses('truncate'))
            assert.equal(unsynced.length, 0, 'unsynced lines remain')
        }
        assert.deepEqual(early, [], 'finished before they were synced')
        const left = BODIES.filter((body) => !source.finished.includes(body))
        assert.ok(
          left.every((body) => source.returned.has(body)),
          'the others are requeued',
        )
        const files = readdirSync(folder.path, { recursive: true, encoding: 'utf8' })
        const empty = files.filter(
          (one) => one.endsWith('.gz') && readFileSync(folder.at(one)).length === 0,
        )
        if (!injector.refuses('remove'))
          assert.deepEqual(empty, [], 'an empty file is not valid gzip')
        for (const one of files.filter((file) => file.startsWith(`work${path.sep}`))) {
          if (readFileSync(folder.at(one)).length === 0) continue
          assert.ok(errors.join().includes(folder.at(one)), `${one} is left without a word`)
          const isMovable = !errors.join().includes('may be incomplete')
          if (isMovable) assert.match(errors.join(), / - E[A-Z]+/, 'only a failed move leaves it')
        }

        injector.repair()
        {
          using _ = new FaultyFiles(folder.path, injector)
          assert.deepEqual(await archive(folder, setup, new FakeSource(), left), [])
        }
        assert.equal(new Set(linesIn(folder, readFileSync)).size, BODIES.length)
      },
      [...OUTCOMES, NO_ANSWER],
    )
  })
}
