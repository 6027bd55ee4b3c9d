import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { describe, it, type TestContext } from 'node:test'

import { openDurable } from '../../src/embedded/embedded-broker.ts'
import { checkDataPath, importDataPath, restoreBackup } from '../../src/index.ts'
import { post } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { backupOf, sourceOf } from './backup/support.ts'
import { nsqRecords, range, writeMetadata, writeQueue } from './import/nsq-data-path.ts'

const USER = 65_534
const OPTIONS = { nodeId: 5, maxBytesPerFile: 2_048 }

async function pathOfUser(t: TestContext): Promise<string> {
  const dataPath = await temporaryFolder(t)
  writeMetadata(dataPath, [])
  for (const base of ['a:c', 'b:c'])
    writeQueue(dataPath, base, { '000000.dat': nsqRecords(range(0, 3)) })
  for (const name of ['', ...fs.readdirSync(dataPath)])
    fs.chownSync(path.join(dataPath, name), USER, USER)
  return dataPath
}

function filesOfRoot(folder: string): string[] {
  return fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => fs.lstatSync(path.join(folder, name)).uid === 0)
}

const COMMANDS: Record<string, (t: TestContext, dataPath: string) => Promise<unknown>> = {
  'an import': (_, dataPath) => importDataPath(dataPath, OPTIONS),
  'an import that fails': (_, dataPath) =>
    assert.rejects(importDataPath(dataPath, OPTIONS, () => assert.fail())),
  'an import on a volume whose top folder belongs to root': (_, dataPath) => {
    fs.chownSync(dataPath, 0, USER)
    return importDataPath(dataPath, OPTIONS)
  },
  'a check': (_, dataPath) => checkDataPath(dataPath),
  'a restore': async (_, dataPath) => {
    await importDataPath(dataPath, OPTIONS)
    const { bytes } = await backupOf(dataPath)
    for (const name of fs.readdirSync(dataPath))
      fs.rmSync(path.join(dataPath, name), { recursive: true })
    await restoreBackup(sourceOf(bytes), dataPath)
  },
  nsqd: async (t, dataPath) => {
    await using nsqd = await runNsqd(t, { dataPath, gossipAddress: '127.0.0.1:0' })
    await post(nsqd, '/pub?topic=new', 'body')
  },
  'an nsqd that fails to start': async (t, dataPath) => {
    const { tcpAddress } = await runNsqd(t)
    await assert.rejects(runNsqd(t, { dataPath, gossipAddress: tcpAddress }), /in use/)
  },
  'an embedded broker': async (_, dataPath) =>
    (await openDurable({ dataPath, maxMsgSize: 5_000 })).close(),
}

describe(
  "root on another user's data path",
  { skip: process.getuid?.() !== 0 && 'needs root' },
  () => {
    for (const [name, run] of Object.entries(COMMANDS)) {
      it(`owns nothing after ${name}`, async (t) => {
        const dataPath = await pathOfUser(t)
        await run(t, dataPath)
        assert.deepEqual(filesOfRoot(dataPath), [])
      })
    }

    it('owns only the files of a draft during an import, in case it is killed', async (t) => {
      const dataPath = await pathOfUser(t)
      const seen: string[] = []
      await importDataPath(dataPath, OPTIONS, () =>
        seen.push(...filesOfRoot(path.join(dataPath, 'topics'))),
      )
      assert.deepEqual(
        new Set(seen.map((name) => path.dirname(name))),
        new Set(['+new-a', '+new-b']),
      )
    })

    it('keeps its other files, also behind a symbolic link', async (t) => {
      const dataPath = await pathOfUser(t)
      for (const name of ['keys', 'topics']) fs.mkdirSync(path.join(dataPath, name))
      fs.writeFileSync(path.join(dataPath, 'keys', 'key.pem'), '')
      fs.symlinkSync('../keys', path.join(dataPath, 'topics', '.link'))
      await importDataPath(dataPath, OPTIONS)
      for (const name of ['keys', 'keys/key.pem'])
        assert.equal(fs.statSync(path.join(dataPath, name)).uid, 0)
    })
  },
)
