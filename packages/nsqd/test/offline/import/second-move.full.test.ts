// A first attempt to move goes wrong, NSQ runs on the data path again, and the operator tries again.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import { describe, it, type TestContext } from 'node:test'

import { Client, NsqdProcess } from '@tsq/testing'

import {
  checkDrained,
  describeDataPath,
  importDataPath,
  type Nsqd,
  removeOldFiles,
} from '../../../src/index.ts'
import { ScheduleService } from '../../../src/schedules/service.ts'
import { post } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'
import { nsqRecords, range, writeMetadata, writeQueue } from './nsq-data-path.ts'

const OPTIONS = { nodeId: 5, maxBytesPerFile: 2_048 }
const DATA_FILE = 't:c.diskqueue.000000.dat'
const META_FILE = 't:c.diskqueue.meta.dat'
const BOTH_HAVE_RUN = /used by both tsq and NSQ.*t:c\.diskqueue\.000000\.dat.*new directory/

/** Leaves the files of an NSQ that has taken `published` messages and delivered the first ones. */
function runNsq(dataPath: string, finished: number, published: number): void {
  writeMetadata(dataPath, [{ name: 't', channels: [{ name: 'c' }] }])
  const records = nsqRecords(range(0, published))
  const meta = `${published - finished}\n0,${nsqRecords(range(0, finished)).length}\n0,${records.length}\n`
  writeQueue(dataPath, 't:c', { '000000.dat': records }, meta)
}

/** With a backlog of three messages. */
async function nsqPath(t: TestContext): Promise<string> {
  const dataPath = await temporaryFolder(t)
  runNsq(dataPath, 0, 3)
  return dataPath
}

async function importedPath(t: TestContext): Promise<string> {
  const dataPath = await nsqPath(t)
  await importDataPath(dataPath, OPTIONS)
  return dataPath
}

/** @param use by default, publishes a fourth message. */
async function servedPath(
  t: TestContext,
  use = (nsqd: Nsqd): Promise<unknown> => post(nsqd, '/pub?topic=t', 'to tsq'),
): Promise<string> {
  const dataPath = await nsqPath(t)
  await using nsqd = await runNsqd(t, { dataPath })
  await use(nsqd)
  return dataPath
}

async function depthAfterStart(
  t: TestContext,
  dataPath: string,
  log: string[] = [],
): Promise<number> {
  await using nsqd = await runNsqd(t, { dataPath }, (line) => log.push(line))
  return nsqd.broker
    .find('t')!
    .channel('c' as never)
    .stats().depth
}

function queueFiles(dataPath: string): string[] {
  return fs
    .readdirSync(dataPath)
    .filter((name) => name.includes('.diskqueue.'))
    .toSorted()
}

/** Removes what release 0.5.0 did not record. */
function makeLegacy(dataPath: string): void {
  const added = new Set(['files', 'source', 'lastTimestamp', 'leftAlone', 'replaced'])
  for (const name of ['.imported', 't/imported.json']) {
    const file = path.join(dataPath, 'topics', name)
    const record: unknown = JSON.parse(fs.readFileSync(file, 'utf8'))
    fs.writeFileSync(
      file,
      JSON.stringify(record, (key, value: unknown) => (added.has(key) ? undefined : value)),
    )
  }
}

const UNUSED: Record<string, (t: TestContext, dataPath: string) => Promise<unknown>> = {
  'an import alone': (_, dataPath) => importDataPath(dataPath, OPTIONS),
  'an import that was killed before its marker': async (_, dataPath) => {
    await importDataPath(dataPath, OPTIONS)
    fs.rmSync(path.join(dataPath, 'topics', '.imported'))
  },
  'a start that failed in its last step': async (t, dataPath) => {
    t.mock.method(ScheduleService.prototype, 'start', () => Promise.reject(new Error('EIO')), {
      times: 1,
    })
    await assert.rejects(runNsqd(t, { dataPath }), /EIO/)
  },
  'a start that could not bind its gossip port': async (t, dataPath) => {
    const { tcpAddress } = await runNsqd(t)
    await assert.rejects(runNsqd(t, { dataPath, gossipAddress: tcpAddress }), /in use/)
  },
  'an nsqd that no client reached': depthAfterStart,
  'an nsqd that was killed and started again': async (t, dataPath) => {
    await (await NsqdProcess.start({ dataPath })).end('SIGKILL')
    await depthAfterStart(t, dataPath)
  },
}

const USES: Record<string, (nsqd: Nsqd) => Promise<unknown>> = {
  'taken a message': (nsqd) => post(nsqd, '/pub?topic=t', 'new'),
  'taken a deferred message': (nsqd) => post(nsqd, '/pub?topic=t&defer=60000', 'new'),
  'taken a message for another topic': (nsqd) => post(nsqd, '/pub?topic=other', 'new'),
  'created a channel': (nsqd) => post(nsqd, '/channel/create?topic=t&channel=d'),
  'deleted the topic': (nsqd) => post(nsqd, '/topic/delete?topic=t'),
  'exchanged the backlog for one of the same depth': async (nsqd) => {
    await post(nsqd, '/channel/empty?topic=t&channel=c')
    await post(nsqd, '/mpub?topic=t', 'a\nb\nc')
  },
  'had a message finished': async (nsqd) => {
    const client = await Client.open(nsqd.tcpAddress)
    await client.subscribe('t', 'c', 1)
    client.finish((await client.take(1))[0]!)
    await client.take(1)
    client.close()
  },
  'begun a replica stream': ({ options }) =>
    fs.promises.writeFile(path.join(options.dataPath, 'topics', '.home'), ''),
}

describe('when NSQ has run since an import', () => {
  for (const [name, attempt] of Object.entries(UNUSED)) {
    it(`nsqd imports again after ${name}`, async (t) => {
      const dataPath = await nsqPath(t)
      await attempt(t, dataPath)
      assert.ok(fs.existsSync(path.join(dataPath, 'topics', 't')))
      runNsq(dataPath, 2, 9)
      assert.throws(() => removeOldFiles(dataPath), /has not been imported/)
      const log: string[] = []
      assert.equal(await depthAfterStart(t, dataPath, log), 7)
      assert.match(log.join(''), /topic t was moved to .*replaced-import-/)
    })
  }

  for (const [name, use] of Object.entries(USES)) {
    it(`nsqd stops and changes nothing if it has ${name}`, async (t) => {
      const dataPath = await servedPath(t, use)
      runNsq(dataPath, 2, 9)
      const before = await describeDataPath(dataPath)
      await assert.rejects(runNsqd(t, { dataPath }), BOTH_HAVE_RUN)
      await assert.rejects(importDataPath(dataPath, OPTIONS), BOTH_HAVE_RUN)
      assert.throws(() => removeOldFiles(dataPath), BOTH_HAVE_RUN)
      assert.deepEqual(await describeDataPath(dataPath), before)
      assert.deepEqual(queueFiles(dataPath), [DATA_FILE, META_FILE])
    })
  }

  it('nsqd starts if NSQ has no unread messages', async (t) => {
    const dataPath = await servedPath(t)
    runNsq(dataPath, 9, 9)
    assert.equal(await depthAfterStart(t, dataPath), 4)
  })

  it('deleting the marker loses the messages of neither', async (t) => {
    const dataPath = await servedPath(t)
    runNsq(dataPath, 2, 9)
    fs.rmSync(path.join(dataPath, 'topics', '.imported'))
    assert.equal(await depthAfterStart(t, dataPath), 4)
    assert.deepEqual(removeOldFiles(dataPath).notImported, [DATA_FILE])
  })

  it('an unused import is kept if its queue files were deleted by hand', async (t) => {
    const dataPath = await importedPath(t)
    for (const name of queueFiles(dataPath)) fs.rmSync(path.join(dataPath, name))
    assert.equal(await depthAfterStart(t, dataPath), 3)
    writeQueue(dataPath, 't:c', { '000000.dat': nsqRecords(range(10, 15)) })
    const { replaced } = (await importDataPath(dataPath, OPTIONS))!
    assert.equal(await depthAfterStart(t, dataPath), 5)
    assert.equal(await depthAfterStart(t, /moved to (\S+)/.exec(replaced[0]!)![1]!), 3)
  })

  it('a data path that an earlier release has imported opens, with an error in the log', async (t) => {
    const dataPath = await importedPath(t)
    makeLegacy(dataPath)
    runNsq(dataPath, 2, 9)
    fs.utimesSync(path.join(dataPath, 'nsqd.dat'), 1, 1)
    const log: string[] = []
    assert.equal(await depthAfterStart(t, dataPath, log), 3)
    assert.match(log.join(''), /ERROR.*tsq may lack messages in t:c/)
    assert.throws(() => removeOldFiles(dataPath), /tsq may lack messages/)
  })
})

describe('a queue file of NSQ that loses its end', () => {
  it('is prevented by a sync before the import', async (t) => {
    const dataPath = await nsqPath(t)
    const synced = new Set<number>()
    t.mock.method(fs, 'fsyncSync', (descriptor: number) => synced.add(fs.fstatSync(descriptor).ino))
    await importDataPath(dataPath, OPTIONS)
    for (const name of [DATA_FILE, META_FILE, 'nsqd.dat', '.'])
      assert.ok(synced.has(fs.statSync(path.join(dataPath, name)).ino), name)
  })

  for (const bytes of [0, 10, 50]) {
    it(`neither replaces the import nor prevents a start, with ${bytes} bytes left`, async (t) => {
      const [unused, used] = [await importedPath(t), await servedPath(t)]
      for (const dataPath of [unused, used]) fs.truncateSync(path.join(dataPath, DATA_FILE), bytes)
      assert.equal(await depthAfterStart(t, unused), 3)
      assert.equal(await depthAfterStart(t, used), 4)
    })
  }

  it('still counts as written if NSQ has appended to the rest', async (t) => {
    const dataPath = await servedPath(t)
    const records = nsqRecords([...range(0, 1), ...range(7, 8)])
    writeQueue(dataPath, 't:c', { '000000.dat': records }, `2\n0,0\n0,${records.length}\n`)
    await assert.rejects(runNsqd(t, { dataPath }), BOTH_HAVE_RUN)
  })

  it('is an error if that happened before the import', async (t) => {
    const dataPath = await nsqPath(t)
    fs.truncateSync(path.join(dataPath, DATA_FILE))
    assert.match(await logOfStart(t, dataPath), /ERROR.*although NSQ recorded unread messages/)
  })
})

async function backlogIn(dataPath: string): Promise<string> {
  const { findings } = await checkDrained(dataPath)
  const problems = findings.filter(({ severity }) => severity === 'problem')
  return problems.map(({ where, text }) => `${where} ${text}`).join('\n')
}

function emptiedPath(t: TestContext): Promise<string> {
  return servedPath(t, (nsqd) => post(nsqd, '/channel/empty?topic=t&channel=c'))
}

describe('the check before a data path is deleted', () => {
  it('does not count the records of finished messages', async (t) => {
    const dataPath = await servedPath(t, async (nsqd) => {
      await post(nsqd, '/channel/empty?topic=t&channel=c')
      await post(nsqd, '/pub?topic=t.c._tsq_finished', 'record')
    })
    assert.equal(await backlogIn(dataPath), '')
  })

  it('counts waiting and deferred messages, also without a channel', async (t) => {
    const dataPath = await servedPath(t, async (nsqd) => {
      await post(nsqd, '/pub?topic=t&defer=60000', 'later')
      await post(nsqd, '/mpub?topic=u', 'a\nb')
    })
    assert.equal(
      await backlogIn(dataPath),
      'topics/t has 4 unfinished messages in channel c\ntopics/u has 2 messages and no channel',
    )
  })

  it('passes only while NSQ has no messages there either', async (t) => {
    const dataPath = await emptiedPath(t)
    assert.equal(await backlogIn(dataPath), '')
    runNsq(dataPath, 2, 9)
    assert.match(await backlogIn(dataPath), /not imported/)
    assert.match(await backlogIn(await nsqPath(t)), /not imported/)
  })

  for (const entry of ['adopted/a', 'shards/0', 'replaced-import-1', '.restoring']) {
    it(`does not pass with ${entry}`, async (t) => {
      const dataPath = await emptiedPath(t)
      fs.mkdirSync(path.join(dataPath, entry, 'topics', 't'), { recursive: true })
      assert.ok((await backlogIn(dataPath)).includes(entry))
    })
  }
})

async function logOfStart(t: TestContext, dataPath: string): Promise<string> {
  const log: string[] = []
  await depthAfterStart(t, dataPath, log)
  return log.join('\n')
}

describe('every start reports', () => {
  it('an earlier import whose file NSQ has skipped, even if replacing it failed', async (t) => {
    const dataPath = await importedPath(t)
    fs.rmSync(path.join(dataPath, DATA_FILE))
    writeQueue(dataPath, 't:c', { '000001.dat': nsqRecords(range(3, 4)) }, '1\n1,0\n1,36\n')
    const importing = importDataPath(dataPath, OPTIONS, () => assert.fail('interrupted'))
    await assert.rejects(importing, /interrupted/)
    assert.equal(await depthAfterStart(t, dataPath), 1)
    const [, aside] = /(\S+) holds an earlier import/.exec(await logOfStart(t, dataPath))!
    assert.equal(await depthAfterStart(t, aside!), 3)
  })

  it("NSQ's backlog in a topic that began on tsq", async (t) => {
    const dataPath = await temporaryFolder(t)
    const nsqd = await runNsqd(t, { dataPath })
    await post(nsqd, '/pub?topic=t', 'to tsq')
    await nsqd.close()
    runNsq(dataPath, 0, 3)
    for (let start = 0; start < 2; start++)
      assert.match(await logOfStart(t, dataPath), /ERROR.*not imported, in t:c/)
    for (const name of queueFiles(dataPath)) fs.rmSync(path.join(dataPath, name))
    assert.doesNotMatch(await logOfStart(t, dataPath), /IMPORT/)
  })

  it('the channels and pauses made in NSQ, until they are repeated', async (t) => {
    const dataPath = await servedPath(t)
    writeMetadata(dataPath, [
      { name: 't', channels: [{ name: 'c', paused: true }, { name: 'd' }] },
      { name: 'u', paused: true },
    ])
    const requests = /ERROR.*POST to this nsqd: (.*)/
      .exec(await logOfStart(t, dataPath))![1]!
      .split(' ')
    assert.deepEqual(requests, [
      '/channel/pause?topic=t&channel=c',
      '/channel/create?topic=t&channel=d',
      '/topic/create?topic=u',
      '/topic/pause?topic=u',
    ])
    const nsqd = await runNsqd(t, { dataPath })
    for (const request of requests) await post(nsqd, request)
    await nsqd.close()
    assert.doesNotMatch(await logOfStart(t, dataPath), /ERROR/)
  })

  it('an NSQ that runs on the data path', { skip: process.platform !== 'linux' }, async (t) => {
    const dataPath = await servedPath(t)
    const holder = spawn('flock', [dataPath, 'sh', '-c', 'echo locked; cat'])
    t.after(() => holder.stdin.end())
    await once(holder.stdout, 'data')
    assert.match(await logOfStart(t, dataPath), /ERROR.*is locked by process.*do not delete/)
  })
})

describe("NSQ's lock", { skip: process.platform !== 'linux' }, () => {
  it('is found although /proc/locks does not list it', async (t) => {
    const dataPath = await servedPath(t)
    const holder = spawn('flock', [dataPath, 'sh', '-c', 'echo locked; cat'])
    t.after(() => holder.stdin.end())
    await once(holder.stdout, 'data')
    const { readFileSync } = fs
    t.mock.method(fs, 'readFileSync', (...args: Parameters<typeof readFileSync>) =>
      args[0] === '/proc/locks' ? '' : readFileSync(...args),
    )
    assert.throws(() => removeOldFiles(dataPath), /in use by another nsqd/)
    assert.match(await logOfStart(t, dataPath), /ERROR.*is locked by another process/)
  })

  it('must be tested before a removal, but not before an import', async (t) => {
    const { PATH } = process.env
    t.after(() => void (process.env['PATH'] = PATH))
    process.env['PATH'] = await temporaryFolder(t)
    const dataPath = await servedPath(t)
    assert.throws(() => removeOldFiles(dataPath), /may be in use by NSQ/)
  })
})

describe('a first import', () => {
  for (const [positions, expected] of [
    ['1,0\n2,0', /^$/],
    ['2,36\n2,36', /^$/],
    ['0,0\n1,36', /000000.dat is missing/],
    ['1,0\n4,36', /000002.dat to \S+000004.dat are missing/],
    ['1,0\n1,72', /bytes 36-72 of \S+ are missing/],
  ] as const) {
    it(`reports what is missing between ${positions.replace('\n', ' and ')}`, async (t) => {
      const dataPath = await temporaryFolder(t)
      writeQueue(dataPath, 't:c', { '000001.dat': nsqRecords(range(0, 1)) }, `1\n${positions}\n`)
      assert.match((await importDataPath(dataPath, OPTIONS))!.leftOut.join(''), expected)
    })
  }

  for (const option of ['tcpAddress', 'httpAddress']) {
    it(`does not begin if the ${option} is taken`, async (t) => {
      const dataPath = await nsqPath(t)
      const { tcpAddress } = await runNsqd(t)
      await assert.rejects(runNsqd(t, { dataPath, [option]: tcpAddress }), { code: 'ERR_LISTEN' })
      assert.deepEqual(fs.readdirSync(dataPath).toSorted(), ['nsqd.dat', DATA_FILE, META_FILE])
    })
  }

  it('fails if NSQ writes meanwhile', async (t) => {
    const dataPath = await nsqPath(t)
    const importing = importDataPath(dataPath, OPTIONS, () => runNsq(dataPath, 0, 5))
    await assert.rejects(importing, /changed by NSQ during the import/)
    assert.equal(await depthAfterStart(t, dataPath), 5)
  })

  it('stays valid in a copy with other modification times', async (t) => {
    const dataPath = await servedPath(t)
    for (const name of fs.readdirSync(dataPath)) fs.utimesSync(path.join(dataPath, name), 1, 1)
    const log: string[] = []
    assert.equal(await depthAfterStart(t, dataPath, log), 4)
    assert.doesNotMatch(log.join(''), /IMPORT/)
  })
})

describe('removing the old files', () => {
  it('keeps those that were not imported whole, while nsqd runs', async (t) => {
    const dataPath = await nsqPath(t)
    const records = nsqRecords(range(20, 23))
    writeQueue(dataPath, 'deleted', { '000000.dat.bad': records }, null)
    writeQueue(dataPath, 'torn', { '000000.dat': records.subarray(0, -3) })
    const nsqd = await runNsqd(t, { dataPath })
    const kept = {
      unverified: [],
      leftAlone: ['deleted.diskqueue.000000.dat.bad'],
      notImported: ['torn.diskqueue.000000.dat'],
    }
    assert.deepEqual(removeOldFiles(dataPath), { ...kept, removed: [DATA_FILE, META_FILE] })
    assert.deepEqual(removeOldFiles(dataPath), { ...kept, removed: [] })
    await nsqd.close()
    await assert.rejects(importDataPath(dataPath, { ...OPTIONS, recover: true }), /new directory/)
    assert.equal(await depthAfterStart(t, dataPath), 3)
  })

  it('keeps those of a topic whose imported copy is gone', async (t) => {
    const dataPath = await importedPath(t)
    fs.rmSync(path.join(dataPath, 'topics', 't'), { recursive: true })
    assert.deepEqual(removeOldFiles(dataPath).removed, [])
  })

  const LOSSES: Record<string, (segment: string) => void> = {
    removed: (segment) => fs.rmSync(segment),
    truncated: (segment) => fs.truncateSync(segment, 50),
    damaged: (segment) =>
      fs.writeFileSync(
        segment,
        fs.readFileSync(segment, 'latin1').replace('body', 'oops'),
        'latin1',
      ),
  }
  for (const [name, lose] of Object.entries(LOSSES)) {
    it(`keeps those of a topic whose segment was ${name}`, async (t) => {
      const dataPath = await importedPath(t)
      const folder = path.join(dataPath, 'topics', 't')
      lose(
        path.join(
          folder,
          fs.readdirSync(folder).find((file) => file.endsWith('.log'))!,
        ),
      )
      assert.deepEqual(removeOldFiles(dataPath).unverified, [DATA_FILE])
      await post(await runNsqd(t, { dataPath }), '/mpub?topic=t', 'a\nb\nc')
      assert.deepEqual(removeOldFiles(dataPath).unverified, [DATA_FILE])
      assert.deepEqual(queueFiles(dataPath), [DATA_FILE, META_FILE])
    })
  }

  it('keeps those of a topic that was deleted and created again', async (t) => {
    const dataPath = await servedPath(t, async (nsqd) => {
      await post(nsqd, '/topic/delete?topic=t')
      await post(nsqd, '/mpub?topic=t', 'a\nb\nc')
    })
    assert.deepEqual(removeOldFiles(dataPath).removed, [])
  })

  it('makes an unused import final', async (t) => {
    const dataPath = await importedPath(t)
    removeOldFiles(dataPath)
    runNsq(dataPath, 0, 9)
    await assert.rejects(runNsqd(t, { dataPath }), BOTH_HAVE_RUN)
  })

  it('works after an import by an earlier release', async (t) => {
    const dataPath = await importedPath(t)
    makeLegacy(dataPath)
    assert.deepEqual(removeOldFiles(dataPath).removed, [DATA_FILE, META_FILE])
    assert.equal(await depthAfterStart(t, dataPath), 3)
  })

  it('is refused if the marker is damaged, and nsqd still starts', async (t) => {
    const dataPath = await importedPath(t)
    fs.truncateSync(path.join(dataPath, 'topics', '.imported'), 9)
    assert.throws(() => removeOldFiles(dataPath), /tsq may lack messages/)
    assert.equal(await depthAfterStart(t, dataPath), 3)
  })
})
